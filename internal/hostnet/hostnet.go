// Package hostnet asks the kernel about the network of this host: interfaces, routes, neighbours
// and IPsec policies. All answers are about the network namespace of the calling thread.
package hostnet

// XDPKeepsLink reports whether a driver attaches and detaches native XDP without a reset of the
// link. virtio_net only pauses its queues. Most drivers of physical cards close and open the
// device, and a bond passes the program on to such drivers.
func XDPKeepsLink(driver string) bool { return driver == "virtio_net" }
