# CodeBuild builds the image and pushes it to ECR. test/aws runs the same commands in a container.
#
# SKEP_REPOSITORY   repository URI, as registry/name
# SKEP_IMAGE_TAG    hash of the source, which becomes the image's tag
# SKEP_BASE_IMAGE   base image with Node 24
# SKEP_CLIENTS      1 adds the other BitTorrent clients
# SKEP_VERSION      value of the image's version label
version: 0.2
phases:
  pre_build:
    commands:
      - aws ecr get-login-password | docker login --username AWS --password-stdin "${SKEP_REPOSITORY%%/*}"
      # Public registries limit anonymous pulls by address, and CodeBuild shares its addresses between accounts.
      - >-
        for pause in 0 3 7 15 30 45; do sleep $pause;
        docker image inspect "$SKEP_BASE_IMAGE" >/dev/null 2>&1 && break;
        docker pull --quiet "$SKEP_BASE_IMAGE" && break; done
  build:
    commands:
      - >-
        docker build
        --build-arg BASE_IMAGE="$SKEP_BASE_IMAGE"
        --build-arg CLIENTS="$SKEP_CLIENTS"
        --build-arg VERSION="$SKEP_VERSION"
        --build-arg REVISION="$SKEP_IMAGE_TAG"
        --tag "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG" .
      - docker push "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG"
