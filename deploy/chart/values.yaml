# docs/kubernetes.md describes the chart.

image:
  # Where you have pushed the image, such as registry.example.com/anode. It is required.
  repository: ""
  # The default is the release of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Number of pods, each of which is a node: 3 or more, or 1 for a trial. Change it with helm upgrade,
# which moves the data, and never with kubectl scale.
replicas: 3
# How many pods have founded the cluster: 1 if it began with one pod, otherwise 3. With 0, Helm looks
# that up. Tools that only render templates need the 1 when a single pod gets company.
founders: 0
# Copies of each shard: 3, 5, 7 or 9. A single pod has one.
shardReplicas: 3
# Number of shards with which the cluster is founded. 0 keeps those of an existing cluster, and
# gives a new one the fewest that use all pods.
shards: 0

# Further keys of the configuration file, such as "commit: log". `anode config example` lists
# them.
config: {}

# A Secret with the entries "keys" and "client-keys". Without one, the chart draws keys once. Tools
# that only render templates need one, because they would draw new keys each time.
existingSecret: ""

# A node reads its memory limit, and keeps up to 3/4 of it for data. Set no CPU limit: a leader
# that is throttled looks dead.
resources:
  requests: {cpu: 500m}
  limits: {memory: 2Gi}

# The volume of each pod. Kubernetes refuses later changes of these values.
storage:
  size: 20Gi
  # The default is the default class of the cluster.
  className: ""

backup:
  # A PersistentVolumeClaim of yours that all pods can mount (ReadWriteMany). With it, a second
  # container in each pod backs up its node all the time.
  claim: ""
  # How far back times can be restored.
  keep: 7d
  # The backup needs little. A restore in this container needs twice the memory of the largest shard.
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 2Gi}

# With durability: async, keep the newest writes in the host's /dev/shm, where they also survive the
# end of a pod. It needs a privileged namespace.
hostShm: false
# Use kernel offloads where the host supports them. It needs a privileged namespace.
offloads: false

# With false, pods may share a host, and then fail together.
onePodPerHost: true
# Spread pods evenly over the zones: ScheduleAnyway where possible, DoNotSchedule always.
zoneSpread: ScheduleAnyway

redis:
  # Run Redis servers behind a Service. Their clients need TLS and a password.
  enabled: false
  replicas: 2
  serviceType: ClusterIP
  # A Secret of the type kubernetes.io/tls. Without one, the chart signs a certificate for the names
  # of the Service. Tools that only render templates need one.
  tlsSecret: ""
  resources:
    requests: {cpu: 100m}
    limits: {memory: 1Gi}

metrics:
  # Create a PodMonitor, with these labels, for the Prometheus Operator.
  podMonitor: false
  labels: {}

# For all pods: nodes, Redis servers and jobs.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

clusterDomain: cluster.local
