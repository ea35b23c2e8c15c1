// Package transport carries datagrams between processes, and frames in datagrams.
//
// A [Conn] sends and receives datagrams in batches. [Listen] opens one on a socket, [Open] one for
// a client, and [Network.Listen] one inside the process. All of them promise only this: a datagram
// arrives whole or not at all, and may be lost. The protocols above are made for that.
//
// What does not fit into a datagram of the network travels over a stream, which the callers do not
// see. Nodes open streams to nodes, and clients to nodes; nobody opens one to a client. Both ends
// prove that they have the key of the cluster. Like datagrams, the content of a stream may be lost:
// every queue is bounded, and what exceeds the bound is dropped. If a node accepts no connections
// from another node, frames go there in fragments. [ListenDatagrams] opens a socket without
// streams.
//
// These sockets probe the path to each peer, and cut larger datagrams into pieces that it carries.
// Where the path allows it, the pieces leave in one call, as a GSO batch. Only [ListenUDP] sends
// every datagram as it is.
//
// A client that cannot use UDP sends all its datagrams through tunnels: one TCP connection to the
// [Gateway] of each node. See [OpenTCP] and [OpenAuto].
//
// Streams and tunnels are the same kind of connection, with two formats of the prefix. The files
// tcp_*.go and hello.go have what they share: limits, handshake, reader, send queue and writer.
//
// One goroutine owns a Conn's Recv and Send, as it owns the core that it drives. Any other
// goroutine may call Wake to get its attention. The owner's loop is
//
//	n, err := conn.Recv(batch, untilNextTick)
//	for _, d := range batch[:n] {
//		transport.Each(d.Data, keys, func(f wire.Frame) { ... }) // hand frames to the core
//	}
//	outbox.Put(to, frame, key) // what the core answers
//	outbox.Flush(conn)         // one system call, if there is but one datagram or a few dozen
//
// With a cipher, an Outbox encrypts and [EachWith] decrypts. Streams, tunnels, fragments and pieces
// carry the frames as they are, so they are covered, too.
//
// An [Outbox] packs the frames for one destination into few datagrams. It never holds a frame back
// to wait for others: frames share a datagram because they were ready in the same iteration.
//
// Frames of several shards of a node share a datagram, too. The sender finds its port with
// [Carriers], and the node takes it apart with [Sort]. A [Poller] lets one goroutine own several
// Conns.
package transport
