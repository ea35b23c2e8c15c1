apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "anode.name" . }}
  labels: {{- include "anode.labels" . | nindent 4 }}
data:
  # Upgrades look these two up.
  founders: {{ include "anode.founders" . | quote }}
  shards: {{ include "anode.shards" . | quote }}
