// Package keyfile says how to reach a cluster: the addresses of its servers, and the key file. The
// command line and the Go client share it, so that both accept the same and explain the same
// mistakes.
package keyfile
