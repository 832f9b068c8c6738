# shellcheck shell=sh
# The entry point of the user's image, run by Skep's static BusyBox. The arguments are the image's own command.
# It runs each job that proxy.sh names in this container's pipe. A job is a folder with a script and four pipes.

run() {
  exec 4>"$job/code"
  /.skep/busybox setsid /.skep/busybox sh "$job/script" "$@" <"$job/in" >"$job/out" 2>"$job/err" 4>&-
  echo $? >&4
}

# The agent runs as another user, and must be able to read and remove the program's files.
umask 0
# In a pod, this script is process 1, which ignores signals that have no handler.
trap 'exit 0' TERM
jobs=/.skep/${SKEP_CONTAINER:-program}.jobs
until [ -p "$jobs" ]; do /.skep/busybox usleep 100000; done
exec 3<>"$jobs"
while read -r job <&3; do run "$@" 3<&- 2>/dev/null & done
