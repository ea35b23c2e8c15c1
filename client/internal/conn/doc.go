// Package conn is the lower half of the SDK: one connection to a cluster. It finds and follows the
// nodes, admits calls, and runs the loop that connects the coordinator to a socket.
//
// Package client builds transactions, scans and watches from its calls, and makes the errors that
// programs see. [Discover] and [Start] open a connection, and [Conn.Do] makes a call.
package conn
