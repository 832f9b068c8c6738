# shellcheck shell=sh
# Runs $SCRIPT in the user's image, and passes on its input, its output and its exit code. The image runs
# companion.sh, which reads the name of each job from the pipe `jobs`.

job=/.skep/job-$$
mkdir "$job" && cd "$job" && mkfifo in out err code && printf %s "$SCRIPT" >script || exit
echo "$job" >/.skep/jobs
# These copies outlive this script while a daemon of the job still prints.
exec 3<&0
cat <&3 >in 2>/dev/null &
cat out &
cat err >&2 &
read -r code <code
rm -r "$job"
# Without an exit code, the image's container was killed.
exit "${code:-137}"
