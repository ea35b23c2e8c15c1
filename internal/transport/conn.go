package transport

import (
	"errors"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

const (
	// MaxDatagram is the largest payload of a UDP datagram over IPv4: 65,535 bytes less the two
	// headers.
	MaxDatagram = 65507
	// recvBatch is the largest number of datagrams or GSO batches that one system call receives.
	// Larger batches save little, and each needs a buffer of MaxDatagram.
	recvBatch = 32
	// sendBatch is the largest number of datagrams that one system call sends. Larger batches save
	// nothing.
	sendBatch = 64
)

// Errors of a Conn besides [net.ErrClosed]. They are mistakes of the caller. Losses in the network
// are counted in [Stats].
var (
	// ErrTooLarge is returned for a datagram above MaxDatagram, or above MaxStreamed if the Conn
	// has streams. The rest of the batch was sent.
	ErrTooLarge = errors.New("transport: datagram too large")
	// ErrAddress is returned for an address that the Conn cannot reach or listen on: it is invalid,
	// of the other address family, or has a zone. The rest of the batch was sent.
	ErrAddress = errors.New("transport: unusable address")
)

// Datagram is a datagram that was received from Addr, or is to be sent there. A Conn that wraps
// another Conn must pass on a copy of the whole Datagram, and not build one from Addr and Data.
// Otherwise a user who lacks the client key cannot open streams.
type Datagram struct {
	Addr wire.Addr
	Data []byte
	// Detour is the port at which the frames have arrived, less that of their shard. See [Sort].
	Detour int
	login  *seal.Keys // of the client that sends it to a replica, for the handshakes of streams
	// segment, if not 0, makes Data a GSO batch: the system cuts it into packets of this size.
	segment int
}

// Sender is the sending half of a [Conn].
type Sender interface {
	Send(batch []Datagram) error
}

// Conn sends and receives datagrams. One goroutine at a time may call Recv, and one at a time Send.
// All goroutines may call the other methods, and also Send of a Conn from [Listen].
type Conn interface {
	// Recv fills into with the datagrams that have arrived and returns their number. If there are
	// none, it waits for the first one. It returns 0 after the given time, or after Wake. The data
	// is valid until the next Recv, and the caller may overwrite it until then.
	Recv(into []Datagram, wait time.Duration) (int, error)
	// Send sends a batch in order. It does not keep the batch. Datagrams that the network rejects
	// are dropped and counted. The error describes the first datagram that can never be sent.
	Send(batch []Datagram) error
	// Wake makes the current Recv return, or the next one if none is running. Several calls may
	// have the effect of one.
	Wake()
	// Local returns the address at which the Conn receives.
	Local() wire.Addr
	// Stats returns the counters.
	Stats() Stats
	// Close makes Recv and Send fail with [net.ErrClosed], waits until they have returned, and
	// releases the address. Further calls have no effect.
	Close() error
}
