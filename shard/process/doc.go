// Package process fits a node into the memory of its process. It reads the limits of the system,
// divides them among the replicas, steers the garbage collector, and moves data to huge pages.
package process
