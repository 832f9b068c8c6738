# shellcheck shell=sh
# Usage: volumes.sh create ROOT [VOLUME NAME]...
#        volumes.sh reset ROOT
# Keeps the VOLUMEs of an image in ROOT/skep-volumes. It runs in that image, with Skep's BusyBox.
#
# `create` runs before the folders are mounted. As in Docker, a new one gets the owner, the mode and the files that the image has there.
# `reset` brings each folder back to that state, and prints the files that it deletes.

set -eu
step=$1 root=$2
shift 2
folders=$root/skep-volumes
originals=$root/skep-volume-originals

if [ "$step" = reset ]; then
  [ -d "$folders" ] || exit 0
  find "$folders" -mindepth 1 -maxdepth 1 -type d | while read -r folder; do
    original=$originals/${folder##*/}
    find "$folder" ! -type d | while read -r file; do
      cmp -s "$file" "$original${file#"$folder"}" || echo "$file"
    done
    find "$folder" -mindepth 1 -maxdepth 1 -exec rm -rf {} +
    [ ! -d "$original" ] || cp -a "$original/." "$folder"
  done
  exit 0
fi

# The next image may run as another user.
umask 0
mkdir -p "$folders" "$originals"
while [ $# -gt 0 ]; do
  volume=$1 folder=$folders/$2 original=$originals/$2
  shift 2
  # The runner would follow a link, and mount a folder of its own computer.
  if [ -L "$folders" ] || [ -L "$folder" ]; then
    echo "$folder must be a folder, and not a link." >&2
    exit 1
  fi
  [ ! -d "$folder" ] || continue
  rm -rf "$original" "$originals/%new"
  if [ -d "$volume" ] && [ -r "$volume" ]; then cp -a "$volume/." "$original"; else mkdir "$original"; fi
  cp -a "$original" "$originals/%new"
  # This VOLUME hides /data/disk, and the files that a program already has in SKEP_DATA can contain that path.
  if [ "$volume" = /data ] && [ -n "$(ls -A "$root/program" 2>/dev/null)" ]; then ln -s "$root" "$originals/%new/disk"; fi
  sync -f "$root"
  mv "$originals/%new" "$folder"
done
