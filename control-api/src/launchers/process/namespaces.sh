#!/bin/sh
# Usage: namespaces.sh FUNCTION ARGUMENT...
# Builds the networks that namespaces.ts describes. Each function runs as root, usually of a user namespace.
set -e
user_path=$PATH
# The system's Python starts much faster than the shim of a version manager.
PATH=/usr/sbin:/usr/bin:/sbin:/bin:$PATH
network=10.77
router=$network.0.1

# Runs a command in one more user namespace, in which it has the user's own IDs and no rights over the network.
become_user() {
  uid=$1 gid=$2
  shift 2
  PATH=$user_path exec unshare --map-user="$uid" --map-group="$gid" "$@" 3>&-
}

# Runs a command as the real root, but without rights over the network.
stay_root() {
  PATH=$user_path exec setpriv --bounding-set=-net_admin "$@" 3>&-
}

# Forwards packets between the machines until stdin closes.
run_router() {
  ip link set lo up
  ip address add $router/32 dev lo
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo ready
  exec cat >/dev/null 2>&1
}

# Usage: run_machine ROUTER_PID ADDRESS HELPER HOST_NAME (become_user UID GID | stay_root) COMMAND...
# Connects this new network namespace to the router, and then becomes the agent. Only programs have a host name.
run_machine() {
  router_pid=$1 in_router="nsenter --target $1 --net" address=$2 helper=$3 name=$4
  shift 4
  link=to$(echo "$address" | cut -d. -f3,4)
  # The link of the slot's previous machine can outlive it, while the kernel still closes its connections.
  $in_router ip link del "$link" 2>/dev/null || true
  # Both ends of the link have the same hardware address, so they need no ARP.
  hardware='address 02:00:00:00:00:01'
  printf '%s\n' "link add $link $hardware arp off up type veth peer name eth0 $hardware netns $$" \
    "route replace $address dev $link" | $in_router ip -batch -
  printf '%s\n' 'link set lo up' 'link set eth0 arp off up' "address add $address/32 dev eth0" \
    "route add default via $router dev eth0 onlink" | ip -batch -
  if [ -n "$name" ]; then
    echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
    # Not every system has the command `hostname`.
    python3 -IS -c 'import socket, sys; socket.sethostname(sys.argv[1])' "$name"
    cat /etc/hosts >hosts
    mount --bind hosts /etc/hosts
  fi
  # The helper is not the agent's child, so a pause does not stop it.
  (env -i PATH="$PATH" python3 -IS "$helper" "$router_pid" "$link" &)
  "$@"
}

# Usage: run_alone UID GID COMMAND...
# Runs a command on a machine without a way out, which also answers at the addresses of all others.
run_alone() {
  printf '%s\n' 'link set lo up' 'link add eth0 type veth peer name eth1' 'link set eth0 up' 'link set eth1 up' \
    "address add $router/16 dev eth0" "route add local $network.1.0/24 dev eth0 src $router" | ip -batch -
  become_user "$@"
}

"$@"
