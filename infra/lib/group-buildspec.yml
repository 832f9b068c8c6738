# CodeBuild builds the image of a group with `build`, and pushes it to ECR. The emulator runs the same commands.
#
# SKEP_PACKS          S3 URL of the folder with the control API's packs
# SKEP_REPOSITORY     repository URI, as registry/name
# SKEP_IMAGE_TAG      begins with the id of the pack and a hyphen. The build function sets it, and the next one.
# SKEP_BUILD_OPTIONS  the last arguments of `docker build`, with a zero byte between them, in Base64
version: 0.2
phases:
  pre_build:
    commands:
      - aws s3 cp --quiet "$SKEP_PACKS/${SKEP_IMAGE_TAG%%-*}/files.tgz" context.tgz
      - aws ecr get-login-password | docker login --username AWS --password-stdin "${SKEP_REPOSITORY%%/*}"
  build:
    commands:
      - printf %s "$SKEP_BUILD_OPTIONS" | base64 --decode >options
      - >-
        BUILDKIT_PROGRESS=plain xargs --null --arg-file options
        docker build --force-rm --tag "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG" <context.tgz
      # A base image may exist for only one architecture. This machine has the architecture of the nodes.
      - >-
        built=$(docker image inspect --format '{{.Architecture}}' "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG");
        needed=$(docker version --format '{{.Server.Arch}}');
        [ "$built" = "$needed" ] ||
        { echo "The image is for $built, but the nodes run on $needed. Use a base image for $needed."; false; }
      - docker push --quiet "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG"
