{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "anode.name" . }}
  labels: {{ merge (include "anode.labels" . | fromYaml) .Values.metrics.labels | toJson }}
spec:
  selector:
    matchLabels: {{- include "anode.selector" (list . "node") | nindent 6 }}
  # The alerts expect the job "anode", and an instance that stays when its address changes. They tell
  # clusters apart by release, and by the label namespace, which the Operator sets.
  jobLabel: app.kubernetes.io/name
  podMetricsEndpoints:
    - port: admin
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        - {targetLabel: release, replacement: {{ quote .Release.Name }}}
{{- end }}
