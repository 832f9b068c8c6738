# CodeBuild builds the image of a group with `build`, and pushes it to ECR. The emulator runs the same commands.
#
# SKEP_PACKS        S3 URL of the folder with the control API's packs
# SKEP_REPOSITORY   repository URI, as registry/name
# SKEP_IMAGE_TAG    the id of the pack, a hyphen and the architecture. The build function sets it.
version: 0.2
phases:
  pre_build:
    commands:
      - aws s3 cp --quiet "$SKEP_PACKS/${SKEP_IMAGE_TAG%-*}/files.tgz" context.tgz
      - aws ecr get-login-password | docker login --username AWS --password-stdin "${SKEP_REPOSITORY%%/*}"
  build:
    commands:
      - BUILDKIT_PROGRESS=plain docker build --force-rm --tag "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG" - <context.tgz
      # A base image may exist for only one architecture. This machine has the architecture of the nodes.
      - >-
        built=$(docker image inspect --format '{{.Architecture}}' "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG");
        needed=$(docker version --format '{{.Server.Arch}}');
        [ "$built" = "$needed" ] ||
        { echo "The image is for $built, but the nodes run on $needed. Use a base image for $needed."; false; }
      - docker push --quiet "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG"
