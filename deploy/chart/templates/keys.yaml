{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "anode.secret" . }}
  labels: {{- include "anode.labels" . | nindent 4 }}
  # The volumes outlive the release, too.
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (include "anode.secret" .) }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  {{- $replica := randBytes 16 | b64dec | printf "%x" }}
  {{- $client := randBytes 16 | b64dec | printf "%x" }}
  {{- $password := randBytes 16 | b64dec | printf "%x" }}
  keys: {{ printf "replica: %s\nclient: %s\n" $replica $client | b64enc }}
  client-keys: {{ printf "client: %s\nredis-password: %s\n" $client $password | b64enc }}
  redis-password: {{ b64enc $password }}
  {{- end }}
{{- end }}
