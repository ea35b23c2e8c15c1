#!/usr/bin/env bash
# Starts a control plane and a kubelet, and runs a script. It is process 1 of the namespaces that
# .ci/kubernetes has made, and HOME is a temporary directory.
set -euo pipefail
source .ci/lib.sh
[[ $$ == 1 ]] || fail "run .ci/kubernetes, which makes the namespaces"
readonly here=$PWD/.ci/kubernetes.d address=10.87.0.1
# There is no kube-proxy, so the API server listens at the address of its Service.
readonly api=10.96.0.1

# shadow puts a private file with some content in the place of one of the machine.
shadow() {
  local file
  file=$(mktemp -p /run)
  echo "$2" >"$file"
  mount --bind "$file" "$1"
}

start() { "$@" &>"/var/log/$1.log" & }

report() {
  set +e
  tail -n 5 /var/log/*.log
  kubectl --request-timeout 10s get events -A --sort-by .lastTimestamp | tail -n 25
  kubectl --request-timeout 10s get pods -A -o wide
  tail -n 60 /var/log/pods/*/*/*.log | grep -v 'audit=login ' | sed -E 's/^\S+ std(out|err) . //'
  # The logs are long, and their reader may get only the end.
  printf '\n==> the last steps <==\n'
  tail -n 12 ~/steps
}

say "start Kubernetes"
hostname kube
ip link set lo up
ip address add "$address/32" dev lo
ip address add "$api/32" dev lo
# Without an address of its own, a bridge takes that of a pod, and changes it when the pod ends.
ip link add pods address 02:00:00:00:00:01 type bridge
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mkdir ~/lib ~/log /run/etc{,-work}
mount --bind ~/lib /var/lib
mount --bind ~/log /var/log
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work overlay /etc
rm -f /etc/resolv.conf && echo "nameserver $address" >/etc/resolv.conf
echo "hosts: files dns" >/etc/nsswitch.conf
mount -t sysfs sysfs /sys
mount -t bpf -o mode=700 bpf /sys/fs/bpf
mount_cgroups
mount --make-rshared /
# The kubelet insists on these values, which would count for the whole machine.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  shadow "/proc/sys/${setting%=*}" "${setting#*=}"
done
ln -s ~/cni /run/cni-plugins
install -D "$here/network.json" /run/cni-config/pods.conflist
trap '(($? == 0)) || (report) 2>&1 | cut -c 1-400' EXIT

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kube -addext "subjectAltName=IP:$api" \
  -keyout /run/key -out /run/certificate 2>/var/log/openssl.log
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >/run/tokens
install -D -m 0600 /dev/stdin ~/.kube/config <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$api", certificate-authority: /run/certificate}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
END

start etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster default=http://127.0.0.1:2380
start containerd --config "$here/containerd.toml"
eventually curl -sf http://127.0.0.1:2379/health
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address "$api" --secure-port 443 --advertise-address "$address" \
  --endpoint-reconciler-type none --tls-cert-file /run/certificate --tls-private-key-file /run/key --token-auth-file /run/tokens \
  --service-account-key-file /run/certificate --service-account-signing-key-file /run/key --service-account-issuer test \
  --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP --authorization-mode RBAC \
  --feature-gates PodTopologyLabelsAdmission=true,SizeBasedListCostEstimate=false
eventually ctr version
for image in ~/images/*.tar; do ctr -n k8s.io images import "$image" >/dev/null; done
eventually kubectl get --raw /readyz
# Without the controller of hosts, a busy machine cannot make the only one look dead.
start kube-controller-manager --kubeconfig ~/.kube/config --leader-elect=false --secure-port 0 --flex-volume-plugin-dir /run/flex \
  --controllers '*,-node-lifecycle-controller' --root-ca-file /run/certificate --pvclaimbinder-sync-period 1s
# If the scheduler misses that a claim was bound, it looks at the pod again only after five minutes.
start kube-scheduler --kubeconfig ~/.kube/config --leader-elect=false --secure-port 0 --pod-max-in-unschedulable-pods-duration 10s
start kubelet --config "$here/kubelet.yaml" --kubeconfig ~/.kube/config --node-ip "$address" --node-labels topology.kubernetes.io/zone=north

# There is no kube-proxy, so the name of a Service leads to one of its pods.
kubectl get endpointslices -A --watch --output-watch-events -o go-template-file="$here/names.tmpl" | kubetest dns "$address:53" &
for i in {0..15}; do
  mkdir "/var/lib/volume-$i"
  sed "s/NAME/volume-$i/" "$here/volume.yaml"
done | kubectl create -f - >/dev/null
eventually kubectl wait --for condition=Ready node/kube
kubectl taint node kube node.kubernetes.io/not-ready- >/dev/null
eventually kubectl get serviceaccount default

env SECONDS="$SECONDS" bash "$1" &> >(tee ~/steps)
