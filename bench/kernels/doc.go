// Package kernels has only tests, with the build tag kernels. They boot the kernels of Debian under
// qemu, without KVM, and check the offloads of a node in each guest. `make kernels` runs them.
//
// Each guest has network, mount and process namespaces of its own around it, with two more nodes
// and the client:
//
//	 guest: n3    eth0     eth1    eth2.100    bond0: eth3, eth4
//	               │        │        │           │  │
//	             control    │      trunk         │  │
//	               │        │        │           │  │
//	the test ──────┴───── bridge ────┴───────────┴──┘
//	                      │    │
//	                     n1    n2
//
// These cards are virtio. eth5, also on the bridge, is an emulated Intel 82574L, with the driver
// e1000e. The guest with tcx has two CPUs, and two queues on eth1.
//
// The cluster has two shards. The guest follows in one and leads the other. No test waits for an
// election, so the election timeout is long, and a slow guest changes no leader.
//
// Each guest also has two NUMA nodes and cgroups of version 2. A node of its own must find out how
// much memory it can get there.
package kernels
