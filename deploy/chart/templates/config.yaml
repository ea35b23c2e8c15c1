{{- $founders := include "anode.founders" . | int }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "anode.name" . }}
  labels: {{- include "anode.labels" . | nindent 4 }}
data:
  # Upgrades look these two up.
  founders: {{ quote $founders }}
  shards: {{ quote .Values.shards }}
  # The file lists only the founders, so that they need no restart when pods come and go. The admin
  # port is below those of the shards, however many there are.
  anode.yaml: |
    data-dir: /var/lib/anode
    key-file: /keys/keys
    encryption: required
    admin: ":6999"
    offload: {{ ternary "auto" "off" .Values.offloads | quote }}
    shards: {{ .Values.shards }}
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
    {{- merge dict .Values.config (dict "cluster" 1) | toYaml | nindent 4 }}
