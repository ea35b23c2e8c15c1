// Package offloadtest tests clusters with offloads: real nodes, sockets and kernel programs, loaded
// through the SDK. The tests need root. Each runs in network namespaces that end with the test
// process.
package offloadtest
