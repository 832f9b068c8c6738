#!/bin/bash
# Usage: ask.sh HOST [VALUE]. Adds the value to store.py, or else reads all values.
exec 3<>"/dev/tcp/$1/7000" || exit
echo "$2" >&3
read -r answer <&3
echo "${answer:-no answer}"
[[ $answer == ok* ]]
