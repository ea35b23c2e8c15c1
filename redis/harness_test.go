package redis

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/redis/internal/resp"
)

// patience is how long anything may take on a busy machine.
var patience = time.Minute

// testServer is a server whose calls of the SDK a test can interrupt.
type testServer struct {
	*server
	t       testing.TB
	cluster *anodetest.Cluster
	hook    atomic.Pointer[hook]
}

type hook struct {
	op string
	fn func(context.Context) context.Context
}

// start starts a server with a cluster of one node and two shards.
func start(t testing.TB, cfg Config) *testServer {
	s := startAt(t, anodetest.Start(t, anodetest.Nodes(1)), cfg)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fleet.FirstID = 0
	return s
}

// another starts a second server of the same cluster, and lets both join the fleet. Otherwise a
// server joins only when a command needs that, so that tests can count its requests.
func (s *testServer) another() *testServer {
	other := startAt(s.t, s.cluster, Config{})
	s.fleet.Join()
	other.fleet.Join()
	return other
}

func startAt(t testing.TB, cluster *anodetest.Cluster, cfg Config) *testServer {
	return startWith(t, cluster, cluster.Config(), cfg)
}

func startWith(t testing.TB, cluster *anodetest.Cluster, sdk client.Config, cfg Config) *testServer {
	t.Helper()
	s := &testServer{t: t, cluster: cluster}
	sdk.ReservedKeys, sdk.Observer, sdk.CloseWait = true, s, time.Millisecond
	opening, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	db, err := client.Open(opening, sdk)
	if err != nil {
		t.Fatal(err)
	}
	l := listen(t)
	cfg.Timeout = patience
	s.server = newServer(t.Context(), l.Addr(), db, cfg)
	s.blocked.poll = time.Hour // so that it cannot hide a lost wake-up
	s.blocked.serveWait = time.Hour
	s.keys.onRequest.wait = patience
	s.tracking.maxLag = time.Hour
	s.pubsub.unconfirmed.limit = time.Hour
	s.pubsub.unconfirmedEvents.limit = time.Hour
	s.fleet.Lease, s.fleet.Grace = time.Hour, patience // a renewal would take the hook of a test
	var conns sync.WaitGroup
	conns.Go(func() { _ = s.accept(s.ctx, l, &conns) })
	t.Cleanup(func() {
		l.Close()
		conns.Wait()
		s.tasks.Wait()
		db.Close()
	})
	return s
}

func listen(t testing.TB) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (s *testServer) Begin(ctx context.Context, op client.Op) context.Context {
	if h := s.hook.Load(); h != nil && h.op == op.Name && s.hook.CompareAndSwap(h, nil) {
		return h.fn(ctx)
	}
	return ctx
}

func (s *testServer) End(context.Context, client.Result) {}

// pause sends commands, and stops the server before its next operation of a kind.
func (s *testServer) pause(op string, c *testClient, commands ...string) (resume func()) {
	s.t.Helper()
	paused, resume := context.WithCancel(s.t.Context())
	s.hook.Store(&hook{op, func(ctx context.Context) context.Context {
		<-paused.Done()
		return ctx
	}})
	c.send(commands...)
	s.await("a "+op, func() bool { return s.hook.Load() == nil })
	return resume
}

func (s *testServer) await(what string, ok func() bool) {
	s.t.Helper()
	for began := time.Now(); !ok(); time.Sleep(time.Millisecond) {
		if time.Since(began) > patience {
			s.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// keyAt returns a key of a shard.
func (s *testServer) keyAt(shard uint32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); s.db.ShardOf(key) == shard {
			return key
		}
	}
}

type testClient struct {
	net.Conn
	t testing.TB
	r *bufio.Reader
}

func (s *testServer) dial() *testClient { return dial(s.t, s.addr) }

func dial(t testing.TB, addr net.Addr) *testClient {
	sock, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sock.Close() })
	_ = sock.SetDeadline(time.Now().Add(2 * patience))
	return &testClient{sock, t, bufio.NewReader(sock)}
}

func encode(commands ...string) []byte {
	var w resp.Writer
	for _, cmd := range commands {
		w.Strings(strings.Split(cmd, " "))
	}
	return w.Buf
}

// send sends commands together. Spaces separate their arguments.
func (c *testClient) send(commands ...string) {
	c.t.Helper()
	if _, err := c.Write(encode(commands...)); err != nil {
		c.t.Fatal(err)
	}
}

// read returns the next reply as text, or "closed".
func (c *testClient) read() string {
	line, err := c.r.ReadString('\n')
	if e, ok := err.(net.Error); ok && e.Timeout() { //nolint:errorlint // it is not wrapped
		return "timeout"
	} else if err != nil {
		return "closed"
	}
	kind, text := line[:1], line[1:len(line)-2]
	switch n, _ := strconv.Atoi(text); {
	case strings.ContainsAny(kind, "+-:,"):
		return text
	case kind == "_" || n < 0:
		return "nil"
	case kind == "$" || kind == "=":
		b := make([]byte, n+2)
		_, _ = io.ReadFull(c.r, b)
		return string(b[:n])
	default:
		parts := make([]string, n*(1+strings.Count(kind, "%")))
		for i := range parts {
			parts[i] = c.read()
		}
		return strings.TrimPrefix(kind, "*") + fmt.Sprint(parts)
	}
}

// expect checks the next replies. "..." at the end stands for any text.
func (c *testClient) expect(replies ...string) {
	c.t.Helper()
	for _, want := range replies {
		got := c.read()
		if prefix, open := strings.CutSuffix(want, "..."); got != want && !(open && strings.HasPrefix(got, prefix)) {
			c.t.Fatalf("got %.200q, want %.200q", got, want)
		}
	}
}

// do takes commands and their replies in turn.
func (c *testClient) do(dialogue ...string) {
	c.t.Helper()
	for i := 0; i < len(dialogue); i += 2 {
		c.send(dialogue[i])
		c.expect(dialogue[i+1])
	}
}

func (c *testClient) ask(command string) string {
	c.send(command)
	return c.read()
}
