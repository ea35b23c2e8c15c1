# With one host, all pods can share a local volume.
apiVersion: v1
kind: PersistentVolume
metadata: {name: backup}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  local: {path: /var/lib/backup}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backup}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Gi}}
