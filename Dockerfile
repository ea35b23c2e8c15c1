# The image has one static binary. `make image` builds it.
FROM scratch
COPY anode /anode
# This creates /tmp, which the demo and restores need.
WORKDIR /tmp
WORKDIR /
# The node starts as root, gives its volume to this user and group, and continues as that user. It keeps
# only the capabilities for kernel offloads, if it has them: BPF, NET_ADMIN and PERFMON.
ENV ANODE_RUN_AS=7000:7000
# The data. Only with durability: async, mount the host's /dev/shm as well. A node then keeps its newest writes
# there, which are lost if it is killed and /dev/shm ends with the container.
VOLUME /var/lib/anode
# Some orchestrators replace unhealthy containers, and that does not help a node that waits for others. So this
# checks only whether the node runs, and fails after a minute.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10s --retries=12 CMD ["/anode", "health", "--live"]
ENTRYPOINT ["/anode"]
CMD ["serve", "--config", "/etc/anode/anode.yaml"]
