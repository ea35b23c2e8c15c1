package client

import (
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

// silentConn receives nothing, and counts the calls that would and would not have waited.
type silentConn struct {
	transport.Conn
	polls, waits int
}

func (c *silentConn) Recv(_ []transport.Datagram, wait time.Duration) (int, error) {
	if wait == 0 {
		c.polls++
	} else {
		c.waits++
	}
	return 0, nil
}

func withThreads(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

func TestWhenASingleCallerPolls(t *testing.T) {
	local, remote := netip.MustParseAddrPort("127.0.0.1:7001"), netip.MustParseAddrPort("10.0.0.1:7001")
	for _, c := range []struct {
		name         string
		prepare      func(*testing.T, *loop)
		polls, waits bool
	}{
		{"no answer", func(*testing.T, *loop) {}, true, true},
		{"another call is queued", func(_ *testing.T, l *loop) { l.queue.put(queued{}) }, true, false},
		{"the client is being closed", func(_ *testing.T, l *loop) { l.closing.Store(true) }, true, false},
		{"a replica is remote", func(_ *testing.T, l *loop) { l.poller.local = onLoopback([][]wire.Addr{{local}, {remote}}) }, false, true},
		{"one thread", func(t *testing.T, _ *loop) { withThreads(t, 1) }, false, true},
		{"after a failure", func(_ *testing.T, l *loop) { _, _ = l.pollOrWait() }, false, true},
		{"another client waits", func(t *testing.T, _ *loop) {
			directReceivers.Add(1)
			t.Cleanup(func() { directReceivers.Add(-1) })
		}, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withThreads(t, 2)
			conn := &silentConn{}
			l := &loop{conn: conn, poller: poller{local: onLoopback([][]wire.Addr{{local}})}}
			c.prepare(t, l)
			*conn = silentConn{}
			if _, err := l.pollOrWait(); err != nil || conn.polls > 0 != c.polls || conn.waits > 0 != c.waits {
				t.Errorf("%d polls, %d waits, %v", conn.polls, conn.waits, err)
			}
		})
	}
}

func TestPollingFollowsItsSuccess(t *testing.T) {
	withThreads(t, 2)
	const calls = 100_000
	p := poller{local: true}
	for _, c := range []struct{ failsEvery, least, most int }{
		{1, 1, calls / 500},
		{50, calls * 8 / 10, calls},
		{4, 1, calls / 100},
	} {
		polls := 0
		for range calls {
			if p.due() {
				polls++
				p.record(polls%c.failsEvery != 0)
			}
		}
		if polls < c.least || polls > c.most {
			t.Errorf("if one poll in %d fails, %d of %d calls poll", c.failsEvery, polls, calls)
		}
	}
}
