{{- $name := include "anode.name" . }}
{{- $selector := include "anode.selector" (list . "node") | fromYaml | toJson }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "anode.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - {name: anode, port: 7000}
    - {name: admin, port: 6999}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "anode.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ $selector }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "anode.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # No node is ready without others.
  podManagementPolicy: Parallel
  # A rolling update would stop a pod while another one is down. The job "replace" does not.
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {{ $selector }}}
  template:
    metadata:
      {{- $annotations := dict "anode/config" (include "anode.config" .) "prometheus.io/scrape" "true" "prometheus.io/port" "6999" }}
      {{- if (.Values.backup).claim }}
      {{- $_ := set $annotations "kubectl.kubernetes.io/default-container" "anode" }}
      {{- end }}
      {{- include "anode.podMetadata" (list . "node" $annotations) | nindent 6 }}
    spec:
      {{- include "anode.pod" . | nindent 6 }}
      # A node usually ends at once.
      terminationGracePeriodSeconds: {{ include "anode.stopWait" . | max 60 | add 30 }}
      {{- if .Values.onePodPerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ $selector }}}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          labelSelector: {matchLabels: {{ $selector }}}
      containers:
        - name: anode
          {{- include "anode.image" . | nindent 10 }}
          args: [statefulset, serve]
          {{- include "anode.nodeEnv" . | nindent 10 }}
          ports:
            - {name: anode, containerPort: 7000}
            - {name: admin, containerPort: 6999}
          # The port opens only after the first reads from the disk, and a restart would not help them.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 2147483647
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 12
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            {{- if .Values.offloads }}
            # Only root gets capabilities. The node goes on as user 7000, with the last three.
            runAsNonRoot: false
            runAsUser: 0
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE, SETGID, SETUID, BPF, NET_ADMIN, PERFMON]}
            {{- else }}
            capabilities: {drop: [ALL]}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/anode}
            - {name: config, mountPath: /etc/anode}
            - {name: keys, mountPath: /keys}
            - {name: shm, mountPath: /dev/shm}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.offloads }}
            - {name: bpf, mountPath: /sys/fs/bpf}
            {{- end }}
        {{- if (.Values.backup).claim }}
        - name: backup
          {{- include "anode.image" . | nindent 10 }}
          args: [statefulset, backup, --keep={{ .Values.backup.keep }}, /backup]
          {{- include "anode.nodeEnv" . | nindent 10 }}
          {{- include "anode.unprivileged" . | nindent 10 }}
          resources: {{ toJson .Values.backup.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/anode}
            - {name: config, mountPath: /etc/anode}
            - {name: keys, mountPath: /keys}
            - {name: tmp, mountPath: /tmp}
            - {name: backup, mountPath: /backup}
        {{- end }}
      volumes:
        {{- with (.Values.backup).claim }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        - {{- include "anode.configVolume" . | nindent 10 }}
        - name: keys
          secret:
            secretName: {{ include "anode.secret" . }}
            defaultMode: 0440
            items: [{key: keys, path: keys}]
        # `anode restore -` keeps its input here.
        - {name: tmp, emptyDir: {}}
        - name: shm
          {{- if .Values.hostShm }}
          hostPath: {path: /dev/shm, type: Directory}
          {{- else }}
          emptyDir: {medium: Memory}
          {{- end }}
        {{- if .Values.offloads }}
        - name: bpf
          hostPath: {path: /sys/fs/bpf, type: Directory}
        {{- end }}
  # Claims are never deleted: after a kubectl scale they can have the only copies of a shard.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
