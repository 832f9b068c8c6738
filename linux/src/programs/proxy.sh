# shellcheck shell=sh
# Runs $SCRIPT in the container $CONTAINER, and passes on its input, its output and its exit code. The image runs
# companion.sh, which reads the name of each job from a pipe.

# The image may run as any user, and must be able to open the pipes.
umask 0
# The image cannot contain this pipe, because Docker 20.10 with BuildKit leaves pipes out.
jobs=/.skep/$CONTAINER.jobs
mkfifo "$jobs" 2>/dev/null
job=/.skep/job-$$
mkdir "$job" && cd "$job" && mkfifo in out err code && printf %s "$SCRIPT" >script || exit
echo "$job" >"$jobs"
exec 3<&0
# BusyBox's cat uses sendfile, which would lock the pipe against its reader while it waits for more input.
tee <&3 >in 2>/dev/null &
# These copies outlive this script while a daemon of the job still prints.
cat out &
cat err >&2 &
read -r status <code
rm -r "$job"
# Without an exit code, the image's container was killed.
exit "${status:-137}"
