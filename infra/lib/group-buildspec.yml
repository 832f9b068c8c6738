# CodeBuild builds the image of a group with `build`, and pushes it to ECR. The emulator runs the same commands.
#
# SKEP_PACKS          S3 URL of the folder with the control API's packs
# SKEP_REPOSITORY     repository URI, as registry/name
# SKEP_MIRROR         the place of Docker Hub's official images, as registry/path. If empty, they come from Docker Hub.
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
      # Docker Hub limits anonymous pulls by address, and CodeBuild shares its addresses between accounts. This policy makes
      # BuildKit use the mirror, without a change of the Dockerfile.
      - >-
        [ -z "$SKEP_MIRROR" ] || printf '{"rules": [{"action": "CONVERT",
        "selector": {"identifier": "docker-image://docker.io/library/*"},
        "updates": {"identifier": "docker-image://%s/${1}"}}]}' "$SKEP_MIRROR" >policy.json
      # The mirror has limits too, so a build that a registry has limited starts again.
      - >-
        for pause in 0 5 15 30 60 120; do
        [ $pause = 0 ] || { echo "A registry has limited the build. It starts again in $pause s."; sleep $pause; };
        { BUILDKIT_PROGRESS=plain EXPERIMENTAL_BUILDKIT_SOURCE_POLICY=${SKEP_MIRROR:+policy.json}
        xargs --null --arg-file options docker build --force-rm --tag "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG" <context.tgz 2>&1
        && echo built >result; } | tee log;
        if [ -e result ] || ! tail -n 5 log | grep -qiE 'toomanyrequests|429 Too Many Requests'; then break; fi;
        done; test -e result
      # A base image may exist for only one architecture. This machine has the architecture of the nodes.
      - >-
        built=$(docker image inspect --format '{{.Architecture}}' "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG");
        needed=$(docker version --format '{{.Server.Arch}}');
        [ "$built" = "$needed" ] ||
        { echo "The image is for $built, but the nodes run on $needed. Use a base image for $needed."; false; }
      - docker push --quiet "$SKEP_REPOSITORY:$SKEP_IMAGE_TAG"
