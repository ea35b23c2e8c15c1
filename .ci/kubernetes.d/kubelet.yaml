apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 10.87.0.1
clusterDNS: [10.87.0.1]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs

# Change nothing outside of the namespaces.
protectKernelDefaults: true
oomScoreAdj: 0
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubelet/volumeplugins

# Run on any machine, however full it is.
failSwapOn: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
