#!/bin/bash
# Starts a real Kubernetes cluster for tests. It needs root, and pulls no image.
#
#   start-kubernetes.sh DIRECTORY [NODES]
#   . DIRECTORY/env               sets KUBECONFIG and PATH
#   inside COMMAND...             runs a command where the API, the pods and the Services are reachable
#   on-node N COMMAND...          runs a command on node N
#   load-image FILE               imports the output of `docker save` on every node
#   stop-kubernetes.sh DIRECTORY
#
# .ci/run lists the Debian packages that it needs.
#
# The control plane and each node have their own network, mount, process and cgroup namespaces. The cluster has
# no link to this computer's network, so no packet can leave it and several clusters can run at once.
set -euo pipefail

mkdir -p "${1:?usage: start-kubernetes.sh DIRECTORY [NODES]}"
export state=$(realpath "$1") nodes=${2:-2}
tools=$("$(dirname "$0")/install-tools")
export tools
export name=kube-$(echo "$state" | cksum | cut -d' ' -f1)
export control=10.200.0.1 services=10.96.0.0/16 pods=10.244.0.0/16
export controllers='cpu cpuacct cpuset memory devices freezer blkio pids'
export PATH=$state/bin:$tools/bin:$PATH KUBECONFIG=$state/kubeconfig

fail() { echo "$1" >&2; exit 1; }

# One certificate is the authority, the server and the administrator. Service accounts still go through RBAC.
write_credentials() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 30 -keyout key.pem -out cert.pem \
    -subj /O=system:masters/CN=admin -addext "subjectAltName=IP:$control,IP:10.96.0.1,DNS:kubernetes.default.svc" 2>/dev/null
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: admin } }]
clusters: [{ name: test, cluster: { server: "https://$control:6443", certificate-authority: "$state/cert.pem" } }]
users: [{ name: admin, user: { client-certificate: "$state/cert.pem", client-key: "$state/key.pem" } }]
END
}

write_commands() {
  mkdir bin
  printf 'export KUBECONFIG=%q PATH=%q:%q:$PATH\n' "$KUBECONFIG" "$state/bin" "$tools/bin" >env
  script() { printf '#!/bin/bash\nset -e\n%s\n' "$2" >"bin/$1" && chmod +x "bin/$1"; }
  script inside "exec nsenter --net=/run/netns/$name-control \"\$@\""
  script kubectl "exec inside '$tools/bin/kubectl' --cache-dir '$state/cache' \"\$@\""
  script on-node "exec nsenter --all --target \"\$(cat '$state'/node\$1/pid)\" \"\${@:2}\""
  script load-image "for n in \$(seq $nodes); do on-node \$n ctr -n k8s.io images import - <\"\$1\"; done"
}

# Every pod needs a sandbox image. Tests can also use this one for its shell and network tools.
write_busybox_image() {
  mkdir -p image/root/{bin,tmp}
  cp /bin/busybox image/root/bin/
  for applet in $(busybox --list); do [ "$applet" = busybox ] || ln -s busybox "image/root/bin/$applet"; done
  tar -C image/root -cf image/layer.tar .
  cat >image/config.json <<END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)",
  "config": { "Env": ["PATH=/bin"], "Cmd": ["sleep", "infinity"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum <image/layer.tar | cut -d' ' -f1)"] } }
END
  echo '[{ "Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"] }]' >image/manifest.json
  tar -C image -cf busybox.tar manifest.json config.json layer.tar
  rm -r image
}

# Node N is 10.200.0.(10+N) on a bridge, and its pods are in 10.244.N.0/24. Routes connect them, without NAT.
create_network() {
  local hub=$name-control n other
  ip netns add "$hub"
  ip -n "$hub" link set lo up
  ip -n "$hub" link add lan up type bridge
  ip -n "$hub" address add "$control/24" dev lan
  for n in $(seq "$nodes"); do
    ip netns add "$name-node$n"
    ip -n "$hub" link add "node$n" up master lan type veth peer name eth0 netns "$name-node$n"
    ip -n "$hub" route add "10.244.$n.0/24" via "10.200.0.$((10 + n))"
    ip -n "$name-node$n" -batch - <<END
link set lo up
link set eth0 up
address add 10.200.0.$((10 + n))/24 dev eth0
route add default via $control
END
    for other in $(seq "$nodes"); do
      [ "$other" = "$n" ] || ip -n "$name-node$n" route add "10.244.$other.0/24" via "10.200.0.$((10 + other))"
    done
    ip netns exec "$name-node$n" sysctl -q net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
  done
  ip -n "$hub" route add "$services" via 10.200.0.11
}

# With cgroup v2, a cgroup other than the kernel's root passes on its controllers only if it has no processes.
delegate_controllers() {
  local root=/sys/fs/cgroup pid attempts=0
  mkdir -p "$root/init"
  until sed -E 's/[a-z_]+/+&/g' "$root/cgroup.controllers" >"$root/cgroup.subtree_control"; do
    for pid in $(<"$root/cgroup.procs"); do echo "$pid" >"$root/init/cgroup.procs" || true; done
    [ $((++attempts)) -lt 20 ]
  done 2>/dev/null
}

# Runs a function as process 1 of new namespaces. Killing that process ends everything that it started.
boot() {
  local machine=$1 controller parent
  mkdir -p "$machine"
  (
    if [ -z "$controllers" ]; then
      mkdir "/sys/fs/cgroup/$name-$machine"
      echo "/sys/fs/cgroup/$name-$machine" >>cgroups
      echo "$BASHPID" >"/sys/fs/cgroup/$name-$machine/cgroup.procs"
    fi
    for controller in $controllers; do
      parent=/sys/fs/cgroup/$controller$(awk -F: -v c="$controller" '$2 == c { print $3 }' /proc/self/cgroup)
      mkdir -p "$parent/$name-$machine"
      echo "$parent/$name-$machine" >>cgroups
      [ "$controller" != cpuset ] || cp "$parent"/cpuset.{cpus,mems} "$parent/$name-$machine"
      echo "$BASHPID" >"$parent/$name-$machine/cgroup.procs"
    done
    cd "$machine"
    exec setsid ip netns exec "$name-$machine" unshare --mount --uts --ipc --cgroup --pid --fork \
      bash -euc 'read -r pid _ </proc/self/stat; echo "$pid" >pid; mount -t proc proc /proc; "$@"; wait' boot "${@:2}"
  ) >"$machine/boot.log" 2>&1 </dev/null &
}

run_control() {
  etcd --data-dir etcd &>etcd.log &
  until ETCDCTL_API=3 etcdctl endpoint health &>/dev/null; do sleep 0.2; done
  # With this old etcd, the watch cache fails watches that name no resource version.
  kube-apiserver --etcd-servers http://127.0.0.1:2379 --watch-cache=false --advertise-address "$control" \
    --tls-cert-file ../cert.pem --tls-private-key-file ../key.pem --client-ca-file ../cert.pem \
    --kubelet-client-certificate ../cert.pem --kubelet-client-key ../key.pem --kubelet-preferred-address-types InternalIP \
    --service-account-issuer test --service-account-key-file ../cert.pem --service-account-signing-key-file ../key.pem \
    --service-cluster-ip-range "$services" --authorization-mode RBAC --allow-privileged \
    --feature-gates MutatingAdmissionPolicy=true --runtime-config admissionregistration.k8s.io/v1beta1=true &>apiserver.log &
  until kubectl get --raw /readyz &>/dev/null; do sleep 0.5; done
  kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file ../cert.pem \
    --service-account-private-key-file ../key.pem --flex-volume-plugin-dir "$PWD/volumes" &>controller-manager.log &
  kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 &>scheduler.log &
  printf '. {\n kubernetes cluster.local {\n  kubeconfig %s test\n }\n}\n' "$KUBECONFIG" >Corefile
  coredns &>coredns.log &
  touch ready
}

run_node() {
  local n=$1 controller setting
  hostname "node$n"
  mount -t tmpfs tmpfs /run
  for directory in lib log; do mkdir -p "var/$directory" && mount --bind "var/$directory" "/var/$directory"; done
  mount -t tmpfs tmpfs /sys/fs/cgroup
  if [ -z "$controllers" ]; then mount -t cgroup2 cgroup2 /sys/fs/cgroup; delegate_controllers; fi
  for controller in $controllers; do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
  done
  # The kubelet changes these settings, which belong to the whole computer. Let it change copies.
  for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops} kernel/keys/root_max{keys,bytes}; do
    cat "/proc/sys/$setting" >"/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
  done
  mount --make-rshared /

  mkdir -p cni
  cat >cni/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.244.$n.0/24", "dataDir": "/run/cni" } }] }
END
  # Without CAP_SYS_RESOURCE, no process may lower its OOM score.
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:1"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { x509: { clientCAFile: "$state/cert.pem" } }
clusterDNS: [$control]
clusterDomain: cluster.local
resolvConf: ""
oomScoreAdj: 0
failSwapOn: false
volumePluginDir: /var/lib/kubelet/volume-plugins
# Images cannot be pulled again, so keep them even if the disk is nearly full.
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
END
  containerd --config containerd.toml &>containerd.log &
  # ctr gives up after 10 s, and containerd can need longer on a busy computer.
  until ctr version &>/dev/null; do sleep 0.2; done
  ctr -n k8s.io images import "$state/busybox.tar"
  until [ -e "$state/control/ready" ]; do sleep 0.2; done
  kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.$((10 + n))" &>kubelet.log &
  # A limit of 0 leaves the computer's connection tracking table alone.
  kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode iptables --cluster-cidr "$pods" \
    --conntrack-max-per-core 0 --oom-score-adj 0 &>proxy.log &
}

# In a namespace with the label own-disks, the claim of a program gets the namespace's name as its storage class.
# Otherwise a claim could take the free volume of another test, and tests with disks could not overlap.
separate_disks() {
  kubectl apply --filename - <<END
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: { name: own-disks }
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: { matchExpressions: [{ key: own-disks, operator: Exists }] }
    objectSelector: { matchExpressions: [{ key: skep.slot, operator: Exists }] }
    resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [persistentvolumeclaims] }]
  mutations:
    - patchType: JSONPatch
      jsonPatch: { expression: '[JSONPatch{op: "add", path: "/spec/storageClassName", value: request.namespace}]' }
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: { name: own-disks }
spec: { policyName: own-disks }
END
}

is_ready() {
  [ -e control/ready ] && [ "$(kubectl get nodes --no-headers | grep -c ' Ready ')" = "$nodes" ] &&
    [ -z "$(kubectl get nodes -o 'jsonpath={..taints}')" ] && kubectl get serviceaccount default
}

# Only cgroup v1 has a hierarchy for each controller.
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then controllers=; delegate_controllers; fi
[ -z "$(ls -A "$state")" ] || fail "$state is not empty. Run stop-kubernetes.sh first."
cd "$state"
echo "$name" >name
write_credentials
write_commands
write_busybox_image
create_network
export -f run_control run_node delegate_controllers
boot control run_control
for n in $(seq "$nodes"); do boot "node$n" run_node "$n"; done
SECONDS=0
until is_ready &>/dev/null; do
  [ "$SECONDS" -lt 180 ] || fail "$(tail -n 15 -- */*.log)"$'\nKubernetes did not start. The end of each log is above.'
  sleep 1
done
separate_disks >/dev/null
echo "Kubernetes is ready. Run: . $state/env"
