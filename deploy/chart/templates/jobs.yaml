{{- /*
The job "check" tries the image and the configuration before any pod gets them.
The job "drain" empties the pods that are about to go. If it fails, Helm changes nothing. An upgrade
that is known to remove no pod does without it.
The job "replace" evicts the outdated pods afterwards, each when all others are ready.
The job "settle" removes the nodes of former pods, and gives shards to new ones.
*/}}
{{- $present := include "anode.presentReplicas" . | int }}
{{- $keepsAll := and $present (le $present (int .Values.replicas)) }}
{{- $before := $keepsAll | empty | ternary "pre-upgrade,pre-rollback" "pre-rollback" }}
{{- /* The check comes before the Secret. */}}
{{- $keyless := set (omit (include "anode.config" . | fromYaml) "key-file") "encryption" "off" | toYaml }}
{{- range $job, $hooks := dict "check" "pre-install,pre-upgrade" "drain" $before "replace" "post-upgrade,post-rollback" "settle" "post-install,post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "anode.name" $ }}-{{ $job }}
  labels: {{- include "anode.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    # Argo CD runs jobs of the same weight at once.
    helm.sh/hook-weight: {{ has $job (list "drain" "settle") | ternary 1 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The command tries again by itself, so only a pod that was evicted is replaced.
  backoffLimit: 0
  podFailurePolicy:
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
  # Helm does not delete jobs that have failed, or for which it has stopped waiting.
  activeDeadlineSeconds: 86400
  ttlSecondsAfterFinished: 86400
  template:
    {{- $annotations := eq $job "check" | ternary (dict "anode/config" $keyless) dict }}
    metadata: {{- include "anode.podMetadata" (list $ $job $annotations) | nindent 6 }}
    spec:
      {{- include "anode.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $job }}
          resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
      {{- if eq $job "check" }}
          {{- include "anode.image" $ | nindent 10 }}
          {{- include "anode.unprivileged" $ | nindent 10 }}
          args: [config, check, /etc/anode/anode.yaml, --node={{ include "anode.name" $ }}-0]
          volumeMounts: [{name: config, mountPath: /etc/anode}]
      volumes:
        - {{- include "anode.configVolume" $ | nindent 10 }}
      {{- else if eq $job "replace" }}
          {{- include "anode.image" $ | nindent 10 }}
          {{- include "anode.unprivileged" $ | nindent 10 }}
          args: [statefulset, replace, {{ include "anode.name" $ }}, --account=/account]
          volumeMounts: [{name: account, mountPath: /account}]
      serviceAccountName: {{ include "anode.name" $ }}-replace
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
      {{- else }}
          {{- include "anode.client" $ | nindent 10 }}
            {{- if eq $job "drain" }}
            - {name: NEXT_FOUNDERS, value: {{ include "anode.founders" $ | quote }}}
            - name: PRESENT_FOUNDERS
              valueFrom: {configMapKeyRef: {name: {{ include "anode.name" $ }}, key: founders, optional: true}}
            {{- end }}
          args:
            - statefulset
            - {{ $job }}
            - {{ include "anode.name" $ }}
            - --pods={{ $.Values.replicas }}
            - --replicas={{ min $.Values.replicas $.Values.shardReplicas }}
            - --yes
          volumeMounts: [{name: keys, mountPath: /keys}]
      volumes:
        - {{- include "anode.clientKeys" $ | nindent 10 }}
            # The drain can come before the Secret: after a failed install, and with other tools.
            optional: {{ eq $job "drain" }}
      {{- end }}
{{- end }}
