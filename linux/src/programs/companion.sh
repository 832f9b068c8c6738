# shellcheck shell=sh
# The entry point of the user's image, run by Skep's static BusyBox. The arguments are the image's own command.
# It runs each job that proxy.sh names in this container's pipe. A job is a folder with a script and four pipes.

# Process 1 must reap orphans, and a shell cannot do that while it reads. On Docker, the agent's container has process 1.
[ $$ != 1 ] || exec /.skep/tini -- /.skep/busybox sh "$0" "$@"

# shellcheck disable=SC2016 # The shell of each job expands this. Its $0 is the job.
run='exec 4>"$0/code"
/.skep/busybox setsid /.skep/busybox sh "$0/script" "$@" <"$0/in" >"$0/out" 2>"$0/err" 4>&-
echo $? >&4'

# The agent runs as another user, and must be able to read and remove the program's files.
umask 0
# In a pod, this script gets the image's STOPSIGNAL, which is no failure.
trap 'exit 0' TERM INT QUIT HUP USR1 USR2 WINCH
jobs=/.skep/${SKEP_CONTAINER:-program}.jobs
until [ -p "$jobs" ]; do /.skep/busybox usleep 100000; done
exec 3<>"$jobs"
# The second setsid forks, and returns at once. A job that started with & would ignore SIGINT and SIGQUIT, which stop many images.
while read -r job <&3; do
  /.skep/busybox setsid /.skep/busybox setsid /.skep/busybox sh -c "$run" "$job" "$@" 3<&- 2>/dev/null
done
