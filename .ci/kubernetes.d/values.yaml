# What the chart needs to run on one small host.
image: {repository: localhost/anode, tag: v1, pullPolicy: Never}
onePodPerHost: false
resources: {requests: {cpu: 200m}, limits: {memory: 512Mi}}
redis: {enabled: true, replicas: 1, resources: {limits: {memory: 256Mi}}}
