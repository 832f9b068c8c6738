#!/bin/sh
# Usage: namespaces.sh FUNCTION ARGUMENT...
# Builds the networks that namespaces.ts describes. Each function runs as root, usually of a user namespace.
set -e
user_path=$PATH
# The system's Python starts much faster than the shim of a version manager.
PATH=/usr/sbin:/usr/bin:/sbin:/bin:$PATH
network=10.77
router=$network.0.1
router_hardware=02:00:00:00:00:01
helper_exit_code=69

# Runs a command in one more user namespace, in which it has the user's own IDs and no rights over the network.
become_user() {
  uid=$1 gid=$2
  shift 2
  PATH=$user_path exec unshare --map-user="$uid" --map-group="$gid" "$@" 3>&-
}

# Switches IPv6 off for new devices. The faults know only IPv4, so link-local IPv6 would pass through a partition.
disable_ipv6() {
  [ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6
}

# Forwards packets between the nodes until stdin closes.
run_router() {
  ip link set lo up
  ip address add $router/30 dev lo
  echo 1 >/proc/sys/net/ipv4/ip_forward
  # A packet comes in through a bridge, but the way back to its sender is a port of that bridge.
  for devices in all default; do echo 0 >/proc/sys/net/ipv4/conf/$devices/rp_filter; done
  disable_ipv6
  ip link add lan1 address $router_hardware up type bridge mcast_snooping 0
  echo ready
  exec cat >/dev/null 2>&1
}

# Returns when the network helper listens. The helper is not the agent's child, so a pause does not stop it.
start_helper() {
  # A build puts all helpers into one folder.
  helper=${0%/*}/skep-network-helper
  [ -d "$helper" ] || helper=${0%/*}/../network/skep-network-helper
  env -i PATH="$PATH" python3 -BIS "$helper" --detach "$@" </dev/null >&2 && return
  echo 'The network helper could not start.' >&2
  exit $helper_exit_code
}

# Runs a command with a real-time priority, if this user may have one. Nobody can get that inside a user namespace.
# Only the process that delays packets keeps it.
prefer() {
  chrt --fifo --pid 1 $$ 2>/dev/null || true
  PATH=$user_path exec "$@"
}

# Usage: run_agents NAME_SERVER COMMAND...
# Becomes the process that runs the agents of programs, in the router's network.
run_agents() {
  ip address replace "$1/32" dev lo
  shift
  start_helper $$
  chrt --other --pid 0 $$ || true
  PATH=$user_path exec "$@"
}

# Usage: connect ROUTER_PID ADDRESS lan|routed FUNCTION ARGUMENT...
# Connects this new network namespace to the router, and then calls the function.
# The router forwards all unicast. With `lan`, a bridge also floods the node's multicast and broadcast.
connect() {
  in_router="nsenter --target $1 --net" address=$2 kind=$3
  shift 3
  link=to${address#*.*.} subnet=${address%.*}
  subnet=${subnet##*.}
  hardware=$(printf '02:00:0a:4d:%02x:%02x' "$subnet" "${address##*.}")
  disable_ipv6
  # A move adds the new address before it deletes the old one.
  echo 1 >/proc/sys/net/ipv4/conf/default/promote_secondaries
  # Both ends of the link have the same hardware address, so the router needs no ARP.
  pair="link add $link address $hardware arp off up type veth peer name eth0 address $hardware netns $$"
  if [ "$kind" = lan ]; then connect_to_lan; else connect_routed; fi
  "$@"
}

# Usage: run_ip PREFIX COMMAND...
# Runs commands of `ip`. A pipe would cost one more process.
run_ip() {
  prefix=$1 commands=''
  shift
  for command in "$@"; do commands="$commands$command
"; done
  $prefix ip -batch - <<END
$commands
END
}

# Creates the node's link, and then runs more commands of `ip` in the router. The link of the previous node with this
# address can outlive that node, while the kernel still closes its connections.
add_link() {
  run_ip "$in_router" "$pair" "$@" 2>/dev/null && return
  $in_router ip link del "$link" 2>/dev/null || true
  run_ip "$in_router" "$pair" "$@"
}

connect_routed() {
  add_link "route replace $address dev $link"
  run_ip '' 'link set lo up' 'link set eth0 arp off up' "address add $address/32 dev eth0" \
    "route add default via $router dev eth0 onlink"
}

connect_to_lan() {
  bridge=lan$subnet
  # A bridge can have only 1,023 ports. So each further /24 has its own, which its first node joins to the first bridge.
  if [ "$subnet" != 1 ] &&
    $in_router ip link add "$bridge" address $router_hardware up type bridge mcast_snooping 0 2>/dev/null; then
    run_ip "$in_router" "link add up$subnet up master $bridge type veth peer name down$subnet" \
      "link set down$subnet up master lan1"
  fi
  add_link "link set $link master $bridge" "link set $link type bridge_slave learning off" "route replace $address dev $link"
  # Programs take the prefix for their local network. A route for it would need an ARP entry for each peer.
  run_ip '' 'link set lo up' 'link set eth0 up' "address add $address/16 broadcast + noprefixroute dev eth0" \
    "neighbour add $router lladdr $router_hardware dev eth0 nud permanent" \
    "route add default via $router dev eth0 onlink"
}

# Usage: run_agent UID GID COMMAND...
# Becomes a node that has its own agent.
run_agent() {
  start_helper
  become_user "$@"
}

# Usage: run_holder HOST_NAME NAME_SERVER FIRST_PID [PREFIX...]
# Becomes a node that only holds the namespaces of a program's node. Stdin is a connection to the process that runs
# its agent. holder.ts is the other end.
run_holder() {
  echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
  # This permits ping without a raw socket. A user namespace has only one group.
  { echo 0 2147483647 >/proc/sys/net/ipv4/ping_group_range; } 2>/dev/null || echo 0 0 >/proc/sys/net/ipv4/ping_group_range
  # Not every system has the command `hostname`.
  hostname "$1" 2>/dev/null || python3 -IS -c 'import socket, sys; socket.sethostname(sys.argv[1])' "$1"
  echo "nameserver $2" >resolv.conf
  shift 2
  while read -r line || [ -n "$line" ]; do printf '%s\n' "$line"; done </etc/hosts >hosts
  print_mounts >fstab
  exec unshare --pid sh "$0" wait_for_init "$$ $link $PWD" "$@"
}

# One `mount` for all of these saves time.
print_mounts() {
  echo 'hosts /etc/hosts none bind'
  [ ! -e /etc/resolv.conf ] || echo 'resolv.conf /etc/resolv.conf none bind'
  # A sysfs shows the devices of the network in which it was mounted. This replaces only the two folders of those devices,
  # so /sys/fs/cgroup stays. The second bind hides the new sysfs.
  net=/sys/class/net
  [ ! -d $net ] || printf '%s\n' "sysfs $net sysfs ro,nosuid,nodev,noexec" \
    "$net/devices/virtual/net /sys/devices/virtual/net none bind" "$net/class/net $net none bind"
  # With the usual name `proc`, mount would skip this as already mounted.
  echo 'node /proc proc defaults'
}

wait_for_init() {
  exec 4<&0
  trap 'echo stop >&4; is_interrupted=1' TERM INT
  setpriv --pdeathsig KILL sh "$0" run_init "$@" <&4 3>&- 4>&- &
  until is_interrupted='' && wait $!; do
    [ -n "$is_interrupted" ] || exit 1
  done
}

# Process 1 of the node. When it ends, the kernel kills all others.
run_init() {
  greeting=$1 first_pid=$2
  shift 2
  if ! mount --no-mtab --all --fstab fstab; then
    # The node can do without its sysfs, but not without the other mounts.
    # shellcheck disable=SC3013 # dash, bash and BusyBox all have this operator.
    [ hosts -ef /etc/hosts ] && [ /proc/self -ef /proc/1 ] || exit 1
    echo "This node's /sys/class/net may show the devices of the computer." >&2
  fi
  echo "$first_pid" >/proc/sys/kernel/ns_last_pid
  # While SIGCHLD is ignored, the kernel removes the zombies of daemons.
  # shellcheck disable=SC2016 # The inner shell expands it.
  LC_ALL=C exec "$@" sh -c 'printf "%s\n" "$0" >&0 && exec env --ignore-signal=CHLD grep -q ok' "$greeting"
}

# Usage: run_alone UID GID COMMAND...
# Runs a command on a node without a way out, which also answers at the addresses of all others.
run_alone() {
  run_ip '' 'link set lo up' 'link add eth0 type veth peer name eth1' 'link set eth0 up' 'link set eth1 up' \
    "address add $router/16 dev eth0" "route add local $network.1.0/24 dev eth0 src $router"
  become_user "$@"
}

"$@"
