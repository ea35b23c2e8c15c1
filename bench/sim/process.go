package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/batch"
)

// datagramBytes is the size of the datagrams of clients.
const datagramBytes = 1400

// calmTrips is the QueuedTrips of a coordinator with few callers. With the default, the jitter of
// the network would mostly count as queues, and it would avoid the fast paths.
const calmTrips = 40

// process is one life of a program. It runs the real SDK, for which it is the connection and the
// [env.Env].
type process struct {
	*scheduler
	program    *program
	credential wire.CredentialID

	// db and coord are set when opened is closed. The simulator only reads coord.
	db      *client.Client
	coord   *batch.Coordinator
	opened  chan struct{}
	closing bool

	inbox    []transport.Datagram
	receiver sleeper
	// woken means that Wake was called since the last Recv.
	woken, closed bool
	// torn, if it is not 0, is before which of its next datagrams the process crashes.
	torn int

	overheard overheard
}

var _ extra.Simulated = (*process)(nil)

// open opens the client, however long that takes.
func (p *process) open() {
	c := p.program.s.c
	cfg := client.Config{Conn: p, DatagramBytes: datagramBytes}
	cfg.Key, cfg.AlsoKey = c.keysOf(p.credential)
	for _, h := range c.hosts {
		cfg.Servers = append(cfg.Servers, fmt.Sprintf("%s%d:%d", machineName, h.id, basePort))
	}
	for {
		var err error
		p.db, err = client.Open(context.Background(), cfg)
		if err == nil {
			close(p.opened)
			return
		}
		if !errors.Is(err, client.ErrUnavailable) && !(errors.Is(err, client.ErrDenied) && p.revoked()) {
			p.w.fail("client %d: %v", p.program.id, err)
		}
		p.sleep(100 * time.Millisecond)
		p.closed = false
	}
}

// revoked reports whether the operator has begun to revoke the credential of the process. It may do
// so before any shard has confirmed the next one.
func (p *process) revoked() bool {
	return p.credential != 0 && p.program.s.c.access.admin.wanted.Get(p.credential).Revoked
}

// NewCoordinator adapts the settings of the SDK to runs that are short, and have few keys.
func (p *process) NewCoordinator(cfg batch.Config) *batch.Coordinator {
	plan := p.program.s.plan()
	cfg.SessionIdle = plan.sessionIdle()
	cfg.MaxConflicts = plan.maxConflicts()
	if !p.program.crowded {
		cfg.QueuedTrips = calmTrips
	}
	if p.w.chance(0.8) { // most processes do not live for many more transactions
		cfg.FinalFirst = 0
	}
	p.coord = batch.New(cfg)
	return p.coord
}

// machineName and the number of a host are a name that it keeps, whichever node runs there.
const machineName = "machine"

func (p *process) LookUp(_ context.Context, _, name string) ([]netip.Addr, error) {
	c := p.program.s.c
	ip := c.resolve(name)
	if i, err := strconv.Atoi(strings.TrimPrefix(name, machineName)); err == nil {
		ip = c.hosts[i].ip
	}
	if !ip.IsValid() {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return []netip.Addr{ip}, nil
}

func (p *process) receive(d transport.Datagram) {
	if !p.closed && len(p.inbox) < inboxLimit && !p.program.hidden[d.Addr] {
		p.overhearAnswers(d.Data)
		p.inbox = append(p.inbox, d)
		p.wake(p.receiver)
	}
}

func (p *process) Recv(into []transport.Datagram, limit time.Duration) (int, error) {
	p.noteLayout()
	if len(p.inbox) == 0 && !p.woken && !p.closed {
		p.receiver = p.me()
		p.sleep(limit)
	}
	if p.closed {
		return 0, net.ErrClosed
	}
	p.woken = false
	n := copy(into, p.inbox)
	p.inbox = slices.Delete(p.inbox, 0, n)
	return n, nil
}

func (p *process) Send(batch []transport.Datagram) error {
	p.noteLayout()
	for i, d := range batch {
		switch {
		case p.closed:
			return net.ErrClosed
		case !d.Addr.IsValid(), p.program.hidden[d.Addr]:
		case d.Addr.Port() == basePort:
			p.askBasePort(d)
		case p.crashesNow():
		default:
			p.overhearRequests(d.Data)
			p.program.expectRead(d)
			_ = p.sender().Send(batch[i : i+1]) // it never fails
		}
	}
	return nil
}

func (p *process) sender() sender { return sender{p.program.s.c.net, p.program.port} }

func (p *process) Wake() {
	p.woken = true
	p.wake(p.receiver)
}

func (p *process) Close() error {
	p.closed = true
	p.Wake()
	return nil
}

func (p *process) Local() wire.Addr             { return p.program.port.addr }
func (p *process) Stats() transport.Stats       { return transport.Stats{} }
func (p *process) GSOBatches(to wire.Addr) bool { return p.sender().GSOBatches(to) }
