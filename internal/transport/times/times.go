// Package times has the fixed times of the packages transport, pathmtu and login. Each has its
// reason. A time that depends on another one is computed from it, and the tests hold the relations
// that are only bounds.
//
// All are untyped nanoseconds, so they serve as a wire.Duration and as a time.Duration.
package times

const (
	millisecond = 1000 * 1000
	second      = 1000 * millisecond
)

// TCP connections. The timeouts are generous: a peer whose connection is closed has to open a new
// one, and the protocols retransmit what was lost.
const (
	// Dial is the time until a connection is open, and Hello until both ends are authenticated.
	Dial  = 2 * second
	Hello = 10 * second
	// Step is the time for each part of a frame, and Frame that for a whole one of the basic size,
	// in either direction.
	Step  = 2 * second
	Frame = 10 * second
	// Idle is how long the side that opened a stream keeps it while nothing arrives. The side that
	// accepted a connection waits twice as long, so that hardly anything is sent into one that is
	// being closed.
	Idle = 30 * second
	// AcceptPause is how long to accept no connection after an error, such as a lack of file
	// descriptors.
	AcceptPause = 10 * millisecond
)

// Streams.
const (
	// Direct is how long a frame for another node waits for a connection before it is sent in
	// fragments.
	Direct = 200 * millisecond
	// Redial is the pause after an address could not be reached.
	Redial = 500 * millisecond
	// Resend is the time until a request by UDP is retransmitted for the first time.
	Resend = 20 * millisecond
	// Window is how long to wait for the answer to a window of fragments.
	Window = 500 * millisecond
	// Assembly is how long to keep an incomplete frame after its last fragment. Its sender has
	// given up long before.
	Assembly = 4 * Window
	// Stuck is how long another node may accept no data. After that something on the way probably
	// drops it.
	Stuck = second
	// Check is how often a client asks for the address that its datagrams seem to come from, before
	// it sends on a connection. It is shorter than the time after which a NAT forgets a silent
	// connection, so that answers by UDP still arrive.
	Check = 10 * second
	// Invitation is how long an invitation is good. The client names it in its handshake.
	Invitation = Hello
	// JustOpened is how long after the opening of a connection to ignore a request for one. Such a
	// request was probably sent before.
	JustOpened = 200 * millisecond
)

// Tunnels.
const (
	// Keepalive is how often a node shows that a tunnel works. A client that receives nothing for
	// Dead closes it.
	Keepalive = second
	Dead      = 3 * Keepalive
	// Reopen is the pause between the end of a tunnel and the next one to the same node.
	Reopen = 50 * millisecond
	// Room is how long a large datagram waits for memory. Those for other ports wait behind it.
	Room = 500 * millisecond
	// Silent is how long a port may leave datagrams unanswered before a client suspects UDP.
	Silent = 190 * millisecond
	// Probe is the first pause before a client that uses a tunnel tries UDP again.
	Probe = second
)

// Logins.
const (
	// LoginRepeat is the least time between two requests to one node. Each of a client's requests
	// can bring a prompt, and a login is much work for the node.
	LoginRepeat = 50 * millisecond
	// LoginAgain is the least time from a login to the next one. Anybody can forge a prompt.
	LoginAgain = second
)

// Hosts that fill the send buffer of a socket.
const (
	// HeardFor is how long a host counts as alive after a datagram from it, at least. A silent host
	// gets one small datagram in that time.
	HeardFor = 250 * millisecond
	// WatchFor is how long to note the senders of datagrams after the buffer was filling.
	WatchFor = 10 * second
)

// The size of paths. Those of clients are many, so they are probed less often. They often carry a
// single request, which cannot wait for long.
const (
	// MissWait is how long the answer to a large probe may come after that to the small one.
	MissWait = 20 * millisecond
	// FirstProbeWait is how long to wait for any answer. It doubles up to LongestProbeWait.
	FirstProbeWait   = 50 * millisecond
	LongestProbeWait = 8 * FirstProbeWait
	// NodeCheckEvery and ClientCheckEvery are how often the size is probed while large datagrams
	// are sent.
	NodeCheckEvery   = 250 * millisecond
	ClientCheckEvery = second
	// NodeSilentAfter and ClientSilentAfter are how long a new peer must be silent until its path
	// has no limit.
	NodeSilentAfter   = second
	ClientSilentAfter = 100 * millisecond
	// KnownSilentAfter is the same for a peer that has answered before.
	KnownSilentAfter = 3 * second
	// RaiseEvery is how often to try for a larger size. A path that is not used for so long is no
	// longer probed.
	RaiseEvery = 10 * second
	// ForgetPathAfter is how long a path is kept at least, unless there are too many.
	ForgetPathAfter = 60 * second
	// Join is how long to wait for the last piece of a datagram.
	Join = second
)
