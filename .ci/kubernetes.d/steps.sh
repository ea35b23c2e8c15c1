#!/usr/bin/env bash
# Uses the chart as docs/kubernetes.md describes.
set -euo pipefail
source .ci/lib.sh
name_failures
readonly nodes=app.kubernetes.io/component=node
export ANODE_KEY_FILE=~/client-keys ANODE_TIMEOUT=60s

install() {
  helm install anode "$@" --wait --timeout 4m -f .ci/kubernetes.d/values.yaml >~/notes
  ANODE_SERVERS=$(sed -n 's/ *ANODE_SERVERS=//p' ~/notes)
  export ANODE_SERVERS
  (umask 077 && secret anode-keys client-keys >"$ANODE_KEY_FILE")
}
upgrade() { helm upgrade anode deploy/chart --reset-then-reuse-values --wait --timeout 4m "$@" >/dev/null; }
secret() { kubectl get secret "$1" -o go-template="{{index .data \"$2\" | base64decode}}"; }
on() { kubectl exec "$1" -- /anode "${@:2}"; }
evict() { kubectl create --raw "/api/v1/namespaces/default/pods/$1/eviction" -f - <<<"{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$1\"}}"; }
redis() { redis-cli -h anode-redis.default.svc.cluster.local --tls --cacert ~/ca.crt "$@"; }

# uninstall lets Helm poll. Its default way to wait can end before it has seen all objects, with or
# without an error (helm/helm#32261), and can miss a deletion (helm/helm#31766).
uninstall() { helm uninstall anode --wait=legacy --cascade foreground >/dev/null; }

# pods prints a field of the pods of all nodes.
pods() { kubectl get pods -l "$nodes" -o jsonpath="{.items[*]$1}"; }

# delete_pods deletes the pods of all nodes. kubectl must not wait for that: it can take a successor
# with the same name for the deleted pod, and then waits for ever.
delete_pods() {
  local old
  old=$(pods .metadata.uid)
  kubectl delete pods -l "$nodes" --wait=false >/dev/null
  eventually are_gone "$old"
}
are_gone() {
  local present
  present=$(pods .metadata.uid) && [[ ! $present =~ ${1// /|} ]]
}

# spread prints how many replicas the ready nodes have, in ascending order, and ? for other nodes.
spread() { anode node list -o json | sed -E 's/.*"ready":true.*"replicas":([0-9]+).*/\1/; t; s/.*/?/' | sort | xargs; }

# settled waits until there are as many pods and nodes as arguments, with these numbers of replicas.
settled() {
  eventually prints "^(true ?){$#}$" pods '.status.containerStatuses[0].ready'
  eventually prints "^$*$" spread
}

# render and run_jobs use the chart as Argo CD does: without lookup, and with all jobs at each change.
render() {
  helm template anode deploy/chart -f .ci/kubernetes.d/values.yaml --set existingSecret=my-keys,redis.enabled=false,backup.claim=backup "$@"
}
run_jobs() {
  local job
  for job in "${@:2}"; do
    render --set "$1" | awk -v RS='\n---' "/kind: Job\\nmetadata:\\n  name: anode-$job/" | kubectl replace --force -f - >/dev/null
    eventually prints 'SuccessCriteriaMet|Complete|Fail' kubectl get job "anode-$job" -o jsonpath='{.status.conditions[*].type}'
    kubectl logs --tail 5 -l "controller-uid=$(kubectl get job "anode-$job" -o jsonpath='{.metadata.uid}')"
    prints 'SuccessCriteriaMet|Complete' kubectl get job "anode-$job" -o jsonpath='{.status.conditions[*].type}' || return
  done
}

# Between open_bank and close_bank, a client transfers money. It fails if money or a transfer is lost,
# and without the argument "outage" at any error.
open_bank() {
  : >~/bank
  kubetest bank "$@" >>~/bank 2>&1 &
  bank=$!
  eventually test -s ~/bank
  prints '^open' cat ~/bank
}
close_bank() {
  kill "$bank" || true
  wait "$bank" || fail "the bank says: $(<~/bank)"
  tail -n 1 ~/bank
}

say "install, in a namespace that allows no privileges"
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
refuses 'image.repository is not set' helm install anode deploy/chart
helm template anode deploy/chart --set image.repository=anode,existingSecret=mine | kubectl create --dry-run=server -f - >/dev/null
prints 'kind: PodMonitor.*release, replacement: "anode"' helm template anode deploy/chart --set image.repository=anode,metrics.podMonitor=true
prints 'shards: "2"' render --set replicas=5
kubectl create configmap anode-founded --from-literal anode.founded= >/dev/null # as an earlier release leaves it
install deploy/chart --set shards=4
settled 4 4 4
on anode-0 put greeting hello --timeout 60s
eventually on anode-0 commit tapir
eventually on anode-0 user add shop --read greeting --out /dev/shm/shop.key
(umask 077 && on anode-0 statefulset take /dev/shm/shop.key >~/shop.key)
prints '^hello$' anode get greeting --key-file ~/shop.key
refuses 'is no credential' on anode-0 statefulset take /keys/keys
on anode-0 dump - --timeout 60s >~/dump
on anode-0 delete greeting --timeout 60s
kubectl exec -i anode-0 -- /anode restore - --timeout 60s <~/dump
prints '^hello$' anode get greeting
eventually prints '"zone":"north"' anode node list -o json
for address in $(pods .status.podIP); do eventually prints anode_replica_serving curl -sSf "http://$address:6999/metrics"; done
secret anode-redis ca.crt >~/ca.crt
eventually prints NOAUTH redis get greeting
REDISCLI_AUTH=$(secret anode-keys redis-password)
export REDISCLI_AUTH
eventually prints '^hello$' redis get greeting

say "refuse wrong values"
refuses 'each shard needs 3 pods' upgrade --set replicas=2
refuses 'cannot go back to one pod' upgrade --set replicas=1
refuses 'set it to 4 again' upgrade --set shards=8
refuses 'founders is 1, and cannot change' upgrade --set founders=1
refuses 'config.encryption cannot be set' upgrade --set config.encryption=off
refuses 'replicaCount' upgrade --set replicaCount=5

say "kill all containers"
open_bank outage
containers=$(pods '.status.containerStatuses[0].containerID')
ctr -n k8s.io tasks list | awk -v ids="$containers" 'index(ids, $1) { print $2 }' | xargs kill -KILL
eventually prints '^([1-9] ?){3}$' pods '.status.containerStatuses[0].restartCount'
settled 4 4 4
close_bank

say "evict a pod; the budget refuses a second one"
kubectl cordon kube >/dev/null
open_bank
eventually evict anode-0
eventually prints '^Pending Running Running$' pods .status.phase
refuses 'disruption budget' evict anode-1
close_bank
open_bank
kubectl uncordon kube >/dev/null
settled 4 4 4
close_bank

say "replace all pods at once, which changes all addresses; without their volumes they found no cluster"
mapfile -t volumes < <(kubectl get pvc data-anode-{0..2} -o jsonpath='{range .items[*]}/var/lib/{.spec.volumeName}{"\n"}{end}')
open_bank outage
for volume in "${volumes[@]}"; do mv "$volume" "$volume.away" && mkdir "$volume"; done
delete_pods
for pod in anode-{0..2}; do eventually prints 'the cluster was founded before' kubectl logs "$pod"; done
for volume in "${volumes[@]}"; do mv "$volume" "$volume.empty" && mv "$volume.away" "$volume"; done
delete_pods
settled 4 4 4
close_bank

say "grow to five pods, and shrink to three"
open_bank
first=$(pods .metadata.uid)
upgrade --set replicas=5
settled 2 2 2 3 3
upgrade --set replicas=3
settled 4 4 4
prints "^$first$" pods .metadata.uid
close_bank

say "roll back to five pods, which find the volumes of removed nodes"
open_bank
helm rollback anode --wait --timeout 4m >/dev/null
settled 2 2 2 3 3

say "no pod goes if the drain fails, and none comes with a mistake in config"
five=$(pods .metadata.uid)
# Without keys the job reaches no node. It must not conclude that there is nothing to drain.
refuses 'anode-drain.*Job Failed' upgrade --set replicas=3,existingSecret=missing &
refuses 'unknown key.*durabilty' helm install typo deploy/chart -f .ci/kubernetes.d/values.yaml --set config.durabilty=sync
wait $!
prints '^5$' kubectl get statefulsets -o jsonpath='{.items[*].spec.replicas}'
prints "^$five$" pods .metadata.uid

say "roll back to three pods"
helm rollback anode 3 --wait --timeout 4m >/dev/null
settled 4 4 4
close_bank

say "an upgrade gets stuck at the second pod, and its rollback stops no other"
uids() { kubectl get pods "$@" -o jsonpath='{..metadata.uid}'; }
# A pod that runs keeps its mount, and its successor cannot start.
volume=/var/lib/$(kubectl get pvc data-anode-1 -o jsonpath='{.spec.volumeName}')
mv "$volume" "$volume.away"
first=$(uids anode-0)
open_bank
helm upgrade anode deploy/chart --reset-then-reuse-values --wait --timeout 8m --set resources.requests.cpu=201m &>~/stuck &
eventually prints '^200m 201m 201m$' pods '.spec.containers[0].resources.requests.cpu'
kill $!
wait $! || true
others=$(uids anode-0 anode-2)
job=$(kubectl get job anode-replace -o jsonpath='{.metadata.uid}')
helm rollback anode --wait --timeout 8m >/dev/null &
eventually prints '^200m 200m 201m$' pods '.spec.containers[0].resources.requests.cpu'
eventually prints 'not ready: anode-1' kubectl logs -l "job-name=anode-replace,controller-uid!=$job"
anode put written 'while anode-1 is down'
prints "^$others$" uids anode-0 anode-2
mv "$volume.away" "$volume"
wait $!
prints '^200m 200m 200m$' pods '.spec.containers[0].resources.requests.cpu'
prints "^$first$" uids anode-0
close_bank

say "uninstall, and find keys and data again, with the chart of the last release"
transfers=$(anode get transfers)
uninstall
install ~/earlier-chart --set shards=4
secret anode-redis ca.crt | cmp - ~/ca.crt
prints "^$transfers$" anode get transfers
prints "^$REDISCLI_AUTH$" secret anode-keys redis-password

say "upgrade to this chart and another image, with offloads and backups"
kubectl label namespace default pod-security.kubernetes.io/enforce- >/dev/null
mkdir /var/lib/backup
kubectl create -f .ci/kubernetes.d/backup.yaml >/dev/null
open_bank
upgrade --set image.tag=v2,offloads=true,hostShm=true,backup.claim=backup
prints '^4$' kubectl get configmap anode -o jsonpath='{.data.shards}'
settled 4 4 4
close_bank
for pod in anode-{0..2}; do prints '^anode v2' on "$pod" version; done
if anode doctor --interface lo >~/doctor; then
  for pod in anode-{0..2}; do eventually prints 'offloads attached' on "$pod" status --admin 127.0.0.1:6999; done
else
  echo "this machine does not support offloads: $(<~/doctor)"
fi
eventually prints '^hello$' redis get greeting

say "back up"
restore() { kubectl exec anode-0 -c backup -- /anode restore --timeout 60s "$@"; }
anode put last write
keys=$(anode count)
eventually prints 'backed up: 4 of 4 shards' kubectl logs anode-0 -c backup
backup=$(restore --check /backup 2>&1 | grep -oE '/backup/[0-9a-f]{16}' || true)
eventually prints "ok: $keys keys" restore --check "$backup"
eventually prints 'anode_backup_age_seconds.directory=.*mode="follow"' curl -sSf "http://$(pods .status.podIP | cut -d ' ' -f 1):6999/metrics"
anode scan >~/before

say "start all pods while the backup's storage is down"
mv /var/lib/backup /var/lib/backup.away
delete_pods
eventually prints /var/lib/backup kubectl get events --field-selector reason=FailedMount
eventually prints '^Pending Pending Pending$' pods .status.phase
sed -n "/^### If the backup's storage/,/^## /s/^\\$ //p" docs/kubernetes.md | sed 's|\./anode-.*\.tgz|deploy/chart|' | bash -e >/dev/null
settled 4 4 4
anode scan | cmp - ~/before
mv /var/lib/backup.away /var/lib/backup

say "delete the cluster with its volumes and keys"
uninstall
kubectl delete pvc/data-anode-{0..2} secret/anode-keys configmap/anode-founded >/dev/null

say "install one pod from rendered templates, grow to three, and restore the backup"
anode config keys >~/keys
grep ^client: ~/keys >"$ANODE_KEY_FILE"
kubectl create secret generic my-keys --from-file ~/keys --from-file "$ANODE_KEY_FILE" >/dev/null
render --no-hooks --set replicas=1 | kubectl apply -f - >/dev/null
refuses 'set founders to 1' run_jobs replicas=3 drain
settled 1
run_jobs replicas=3,founders=1 drain
render --no-hooks --set replicas=3,founders=1 | kubectl apply -f - >/dev/null
run_jobs replicas=3,founders=1 replace settle
settled 1 1 1
prints '^0$' anode count
restore --users "$backup"
anode scan | cmp - ~/before
eventually prints '^hello$' anode get greeting --key-file ~/shop.key

say "refuse to grow one pod that has its data only in memory"
for durability in async memory; do
  helm install "$durability" deploy/chart -f .ci/kubernetes.d/values.yaml --no-hooks --set "replicas=1,redis.enabled=false,config.durability=$durability" >/dev/null
done
grow() { helm upgrade "$1" deploy/chart --reset-then-reuse-values --no-hooks --dry-run=server --set replicas=3; }
grow async >/dev/null
refuses 'with durability: memory lose all data' grow memory
