{{- /*
While this ConfigMap exists, pods with empty volumes found no new cluster. It is a hook, so that it
comes only after the job "settle" has seen the cluster serve, and changes no pod.
*/}}
{{- $name := printf "%s-founded" (include "anode.name" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "anode.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "2"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  anode.founded: ""
{{- /*
An uninstall leaves hooks behind. A new release may found a cluster, so this hook deletes the
ConfigMap of an earlier one. Tools that only render templates would run it before each change, but
their lookup finds nothing.
*/}}
{{- if and .Release.IsInstall (lookup "v1" "ConfigMap" .Release.Namespace $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
