apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "anode.name" . }}
  labels: {{- include "anode.labels" . | nindent 4 }}
data:
  # Upgrades look these two up.
  founders: {{ include "anode.founders" . | quote }}
  shards: {{ include "anode.shards" . | quote }}
  # Pods of earlier charts mount this, and need it until they are replaced.
  anode.yaml: {{ lookup "v1" "ConfigMap" .Release.Namespace (include "anode.name" .) | dig "data" "anode.yaml" (include "anode.config" .) | quote }}
