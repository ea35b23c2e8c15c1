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
{{ dig "data" "founders" (min 3 .Values.replicas) $present }}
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

{{/* A container that is a client of the cluster. It has to mount anode.clientKeys at /keys. */}}
{{- define "anode.client" -}}
{{ include "anode.image" . }}
env:
  - {name: ANODE_SERVERS, value: {{ include "anode.servers" . | quote }}}
  - {name: ANODE_KEY_FILE, value: /keys/client-keys}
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
