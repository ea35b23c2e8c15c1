{{- /* Refuses values that cannot work, before anything is changed. */}}
{{- $replicas := int .Values.replicas }}
{{- $name := include "anode.name" . }}

{{- if not .Values.image.repository }}
{{- fail "image.repository is not set: push the image of the release to a registry, and name it, as in --set image.repository=registry.example.com/anode" }}
{{- end }}

{{- if gt (len $name) 52 }}
{{- fail (printf "the name %s has more than 52 characters, so Kubernetes could not create its pods: choose a shorter name for the release" $name) }}
{{- end }}

{{- if and (gt $replicas 1) (lt $replicas (int .Values.shardReplicas)) }}
{{- fail (printf "replicas is %d, and each shard needs %v pods (shardReplicas)" $replicas .Values.shardReplicas) }}
{{- end }}

{{- if and (eq $replicas 1) (gt (max (include "anode.presentReplicas" .) (include "anode.founders" .)) 1) }}
{{- fail "replicas is 1, and a cluster cannot go back to one pod: keep three, or restore a dump into a new release" }}
{{- end }}

{{- if and (gt $replicas 1) (eq (include "anode.presentReplicas" .) "1") }}
{{- $config := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "template" "metadata" "annotations" "anode/config" "" | fromYaml }}
{{- if eq (toString $config.durability) "memory" }}
{{- fail "the only pod would restart, and with durability: memory lose all data: take a dump, and restore it into a new release with more pods" }}
{{- end }}
{{- end }}

{{- $founders := include "anode.founders" . }}
{{- if and .Values.founders (ne (int .Values.founders) (int $founders)) }}
{{- fail (printf "founders is %v, and cannot change: set it to %s" .Values.founders $founders) }}
{{- end }}

{{- $founded := include "anode.shards" . }}
{{- if and .Values.shards (ne (int $founded) (int .Values.shards)) }}
{{- fail (printf "shards is %v, and counts only when a cluster is founded: set it to %v again, and run 'anode rebalance --shards %v' in a pod" .Values.shards $founded .Values.shards) }}
{{- end }}

{{- range list "node" "nodes" "join" "address" "zone" "shards" "replicas" "placement" "data-dir" "key-file" "encryption" "admin" "offload" "redis" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s cannot be set, because the chart decides it: see 'helm show values'" .) }}
{{- end }}
{{- end }}

{{- if and (.Values.backup).claim (eq (toString .Values.config.durability) "memory") }}
{{- fail "backup.claim is set, and with config.durability=memory the nodes have no files to back up: take dumps instead" }}
{{- end }}
