{{/* The name of the StatefulSet and its Service. All other names begin with it. */}}
{{- define "anode.name" -}}
{{ .Release.Name }}{{ if not (contains "anode" .Release.Name) }}-anode{{ end }}
{{- end }}

{{- define "anode.secret" -}}
{{ .Values.existingSecret | default (printf "%s-keys" (include "anode.name" .)) }}
{{- end }}

{{/* The DNS name of the headless Service. Each pod has a name below it. */}}
{{- define "anode.domain" -}}
{{ include "anode.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The addresses of the first three pods, which no change of replicas removes. */}}
{{- define "anode.servers" -}}
{{- range $i := until (min 3 .Values.replicas | int) -}}
{{ if $i }},{{ end }}{{ include "anode.name" $ }}-{{ $i }}.{{ include "anode.domain" $ }}:7000
{{- end }}
{{- end }}

{{/* How many pods have founded the cluster, or will: 1 or 3. All others join. */}}
{{- define "anode.founders" -}}
{{- $present := lookup "v1" "ConfigMap" .Release.Namespace (include "anode.name" .) -}}
{{ dig "data" "founders" (.Values.founders | default (min 3 .Values.replicas)) $present }}
{{- end }}

{{/* The fewest shards that give each pod a replica. */}}
{{- define "anode.enoughShards" -}}
{{ div (add .Values.replicas .Values.shardReplicas -1) .Values.shardReplicas }}
{{- end }}

{{/* With how many shards the cluster was founded, or will be. */}}
{{- define "anode.shards" -}}
{{- $present := lookup "v1" "ConfigMap" .Release.Namespace (include "anode.name" .) -}}
{{ dig "data" "shards" (.Values.shards | default (include "anode.enoughShards" .)) $present }}
{{- end }}

{{/* The replicas of the StatefulSet now, or 0 if that is not known. */}}
{{- define "anode.presentReplicas" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "anode.name" .) | dig "spec" "replicas" 0 }}
{{- end }}

{{- define "anode.labels" -}}
app.kubernetes.io/name: anode
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of some pods. It takes a list of the context and their component. */}}
{{- define "anode.selector" -}}
{{ include "anode.labels" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The metadata of a pod. It takes a list of the context, the component and its annotations. */}}
{{- define "anode.podMetadata" -}}
{{- $values := (first .).Values -}}
labels: {{ merge (include "anode.selector" (initial .) | fromYaml) $values.podLabels | toJson }}
annotations: {{ merge dict $values.podAnnotations (last .) | toJson }}
{{- end }}

{{/* What the specs of all pods have in common. */}}
{{- define "anode.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 7000
  runAsGroup: 7000
  fsGroup: 7000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- range $key, $value := set (pick .Values "nodeSelector" "tolerations" "priorityClassName") "imagePullSecrets" .Values.image.pullSecrets }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "anode.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The environment of the containers that read the configuration of a node. */}}
{{- define "anode.nodeEnv" -}}
env:
  - {name: ANODE_CONFIG, value: /etc/anode/anode.yaml}
  - name: ANODE_NODE
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: ANODE_ZONE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  # Caches can lead the pod's name to its predecessor for a while. So the node tells the
  # others, and the clients, its IP address.
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  - {name: ANODE_ADDRESS, value: "[$(POD_IP)]:7000"}
{{- end }}

{{/*
A container that is a client of the cluster. It has to mount anode.clientKeys at /keys. More entries
of env may follow.
*/}}
{{- define "anode.client" -}}
{{ include "anode.image" . }}
{{ include "anode.unprivileged" . }}
env:
  - {name: ANODE_SERVERS, value: {{ include "anode.servers" . | quote }}}
  - {name: ANODE_KEY_FILE, value: /keys/client-keys}
{{- end }}

{{- define "anode.unprivileged" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "anode.clientKeys" -}}
name: keys
secret:
  secretName: {{ include "anode.secret" . }}
  defaultMode: 0440
  items: [{key: client-keys, path: client-keys}]
{{- end }}

{{/*
The configuration file. It lists only the founders, so that they need no restart when pods come and
go. The admin port is below those of the shards, however many there are.
*/}}
{{- define "anode.config" -}}
{{- $founders := include "anode.founders" . | int -}}
data-dir: /var/lib/anode
key-file: /keys/keys
encryption: required
admin: ":6999"
offload: {{ ternary "auto" "off" .Values.offloads | quote }}
shards: {{ include "anode.shards" . }}
replicas: {{ $founders }}
nodes:
  {{- range $i := until $founders }}
  {{- $pod := printf "%s-%d" (include "anode.name" $) $i }}
  - {name: {{ $pod }}, host: {{ $pod }}.{{ include "anode.domain" $ }}, port: 7000}
  {{- end }}
{{- if lt $founders (min 3 .Values.replicas) }}
# Otherwise the only founder would found another cluster if it lost its volume.
join: {{ include "anode.servers" . | splitList "," | toJson }}
{{- end }}
{{ merge dict .Values.config (dict "cluster" 1) | toYaml }}
{{- end }}

{{/*
A volume with the pod's annotation anode/config. In a ConfigMap, a change would also reach the pods
that an upgrade has not replaced. The file anode.founded is there once the cluster exists: see founded.yaml.
*/}}
{{- define "anode.configVolume" -}}
name: config
projected:
  sources:
    - downwardAPI:
        items: [{path: anode.yaml, fieldRef: {fieldPath: "metadata.annotations['anode/config']"}}]
    - configMap: {name: {{ include "anode.name" . }}-founded, optional: true}
{{- end }}

{{/* stop-wait in seconds. For a spelling that Helm cannot read, such as "5 minutes", its maximum. */}}
{{- define "anode.stopWait" -}}
{{- $text := index .Values.config "stop-wait" | default "0" | toString -}}
{{- $zero := toDate "2006 MST" "1970 UTC" -}}
{{ dateModify $text $zero | unixEpoch | int | default (regexMatch "[1-9]" $text | ternary 3600 0) }}
{{- end }}
