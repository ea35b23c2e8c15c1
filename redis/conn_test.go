package redis

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

func TestPassword(t *testing.T) {
	s := start(t, Config{Password: "secret"})
	c := s.dial()
	c.do("AUTH wrong", "WRONGPASS ...", "AUTH root secret", "WRONGPASS ...", "HELLO 3", "NOAUTH ...", "HELLO 3 AUTH default x", "WRONGPASS ...")
	for _, name := range commandNames() {
		c.Close()
		c = s.dial() // one connection could reach authTimeout
		for n := 0; n < 7 && !slices.Contains([]string{"auth", "hello", "quit", "reset"}, name); n++ {
			if got := c.ask(name + strings.Repeat(" 1", n)); !strings.HasPrefix(got, "NOAUTH") && !strings.HasPrefix(got, "ERR wrong number") {
				t.Fatalf("%s: %s", name, got)
			}
		}
	}
	c.send("AUTH secret", "SET k "+strings.Repeat("v", 2*maxInputBeforeAuth), "RESET", "GET k")
	c.expect("OK", "OK", "RESET", "NOAUTH ...")
	c.do("HELLO 3 AUTH default secret SETNAME me", "%[server redis version 7.0.15 proto 3 ...", "CLIENT GETNAME", "me")
}

func TestBytesAreCountedBeforeTheyAreParsed(t *testing.T) {
	s := start(t, Config{Password: "secret"})
	for _, bad := range []string{"*1\r\n$4096\r\n", "*9999\r\n" + strings.Repeat("$1\r\na\r\n", 600)} {
		c := s.dial()
		_, _ = io.WriteString(c, bad)
		c.expect("ERR Protocol error: an unauthenticated...", "closed")
	}
	for _, bad := range badInput {
		c := s.dial()
		_, _ = io.WriteString(c, "AUTH secret\r\nGET k\r\n"+bad)
		c.expect("OK", "nil", "ERR Protocol error: ...", "closed")
	}
}

var badInput = []string{
	"*1\r\n$536870913\r\n", "*1\r\n$-2\r\n", "*1\r\n$9223372036854775807\r\n", "$9223372036854775807 a\r\n", "*2147483648\r\n", "*\n",
	"*1\r\n+a\r\n", "*1\r\n$1\r\nabc", "get \"a\r\n", "*" + strings.Repeat("0", maxHeader), strings.Repeat("a", maxInline),
}

// The client reads nothing before it has sent everything. A pipe has no buffers to hide that.
func TestClientThatReadsLate(t *testing.T) {
	s := start(t, Config{})
	c := s.pipe(t)
	for i := range 50 {
		c.send(fmt.Sprint("ECHO ", i))
	}
	c.send("QUIT")
	for i := range 50 {
		c.expect(fmt.Sprint(i))
	}
	c.expect("OK", "closed")
}

// The replies are larger than the buffers of the sockets.
func TestLargeReplies(t *testing.T) {
	c, text := start(t, Config{}).dial(), strings.Repeat("0123456", 150_000)
	c.send(slices.Repeat([]string{"ECHO " + text}, 20)...)
	c.expect(slices.Repeat([]string{text}, 20)...)
}

func (s *testServer) pipe(t testing.TB) *testClient {
	ours, theirs := net.Pipe()
	_ = ours.SetDeadline(time.Now().Add(patience))
	stop := make(chan struct{})
	go func() {
		defer close(stop)
		s.admit(theirs).serve()
	}()
	t.Cleanup(func() {
		ours.Close()
		<-stop
	})
	return &testClient{ours, t, bufio.NewReader(ours)}
}

func TestASlowSubscriberIsDisconnected(t *testing.T) {
	ours, theirs := net.Pipe()
	_ = ours.SetDeadline(time.Now().Add(patience))
	o := newOutput(theirs)
	o.memory.Force(maxOutput + 1)
	o.push([]byte("message"))
	if _, err := ours.Read(make([]byte, 1)); err != io.EOF {
		t.Error(err)
	}
}

// stalledSocket lets time pass between a deadline and its write, as a busy machine does.
type stalledSocket struct{ net.Conn }

func (s stalledSocket) Write(b []byte) (int, error) {
	time.Sleep(2 * directWrite)
	return s.Conn.Write(b)
}

func TestABusyServerSaysWhyItRefusesAClient(t *testing.T) {
	s := start(t, Config{MaxClients: 1})
	s.dial().do("PING", "PONG")
	ours, theirs := net.Pipe()
	defer ours.Close()
	_ = ours.SetDeadline(time.Now().Add(patience))
	go s.admit(stalledSocket{theirs})
	c := &testClient{ours, t, bufio.NewReader(ours)}
	c.expect("ERR max number of clients reached", "closed")
}

func TestServerCommands(t *testing.T) {
	s := start(t, Config{MaxClients: 3})
	c, killed, browser := s.dial(), s.dial(), s.dial()
	s.dial().expect("ERR max number of clients reached", "closed")
	_, _ = io.WriteString(browser, "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET k v\r\n")
	browser.expect("ERR unknown command...", "closed")
	c.do("GET k", "nil", "SELECT 0", "OK", "SELECT 16", "ERR DB index...", "WAIT 1 0", "0", "HELLO 4", "NOPROTO ...",
		"COMMAND INFO mset x", "[[mset -3 [write] 1 -1 2 [] [] [] []] nil]", "COMMAND GETKEYS mset a 1 b 2", "[a b]",
		"CONFIG SET list-compress-depth 1 maxmemory 5", "ERR ...", "CONFIG GET list-c*", "[list-compress-depth 0]",
		"CLIENT SETNAME a\nb", "ERR ...", "CLIENT LIST ID 2", "id=2 ...", "CLIENT KILL ID 2", "1")
	killed.expect("closed")
	c.send("INCR n", "CLIENT REPLY SKIP", "INCR n", "INCR n", "CLIENT REPLY OFF", "INCR n", "CLIENT REPLY ON", "INCR n")
	c.expect("1", "3", "OK", "5")
}

// public is a listener that other hosts seem to reach.
type public struct{ net.Listener }

func (public) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

func TestServe(t *testing.T) {
	s := start(t, Config{})
	if err := Serve(t.Context(), public{listen(t)}, s.db, Config{}); !errors.Is(err, ErrNoPassword) {
		t.Error(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	l, done := listen(t), make(chan error)
	go func() { done <- Serve(ctx, l, s.db, Config{Timeout: patience}) }()
	blocked, sub := dial(t, l.Addr()), dial(t, l.Addr())
	blocked.send("PING", "BLPOP q 0")
	blocked.expect("PONG")
	sub.do("SUBSCRIBE news", "[subscribe news 1]")
	stop()
	blocked.expect("closed")
	sub.expect("closed")
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// parseAll returns the commands that come from r before the first error.
func parseAll(r io.Reader) (all []string) {
	var in input
	for in.fill(r, maxInput) == nil {
		var commands [][][]byte // they stay valid until the next fill
		args, err := in.next(maxInput)
		for ; args != nil; args, err = in.next(maxInput) {
			commands = append(commands, args)
		}
		for _, args := range commands {
			all = append(all, fmt.Sprintf("%q", args))
		}
		if err != nil {
			break
		}
	}
	return all
}

// recording is a connection that receives given bytes.
type recording struct {
	net.Conn
	in io.Reader
}

func (r *recording) Read(b []byte) (int, error)  { return r.in.Read(b) }
func (r *recording) Write(b []byte) (int, error) { return len(b), nil }

// No bytes make the server panic, hang or keep something of the connection. How they are divided
// into packets makes no difference to the parser.
func FuzzConnection(f *testing.F) {
	for _, bad := range badInput {
		f.Add([]byte(bad))
	}
	f.Add(encode("WATCH a", "MULTI", "MSET a 1 b 2 c 3 d 4 e 5", "CLIENT LIST", "PUBLISH c m", "EXEC", "GET a", "BLPOP q 0"))
	f.Add([]byte("*0\r\n*-1\r\n\nhello 3\nsubscribe c ''\nconfig get *\ncommand info get\nclient kill id 1\nsetrange k 5 'a b'\n"))
	s := start(f, Config{})
	var log bytes.Buffer
	s.Log, s.Timeout = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})), time.Second
	s.blocked.poll = 10 * time.Millisecond
	f.Fuzz(func(t *testing.T, b []byte) {
		s.t = t
		whole, divided := parseAll(bytes.NewReader(b)), parseAll(iotest.OneByteReader(bytes.NewReader(b)))
		if !slices.Equal(whole, divided) {
			t.Fatalf("at once: %v\nbyte by byte: %v", whole, divided)
		}
		sock, _ := net.Pipe()
		s.admit(&recording{Conn: sock, in: bytes.NewReader(b)}).serve()
		if log.Len() > 0 {
			t.Fatal(&log)
		}
		s.await("the end of all waiters", func() bool {
			s.blocked.mu.Lock()
			defer s.blocked.mu.Unlock()
			return len(s.blocked.queues) == 0 && s.blocked.watches.own+len(s.blocked.watches.shared) == 0
		})
		if !s.pubsub.isEmpty() {
			t.Error("a subscription is left")
		}
	})
}

// Commands that are unknown or malformed meet each state of a connection.
func TestWrongCommandsInEachState(t *testing.T) {
	states := []string{"MULTI", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "CLIENT REPLY SKIP", "HELLO 3", "SELECT 1", "MONITOR", "RESET"}
	wrong := []string{"FOO", "FOO a", "CLIENT", "CLIENT FOO", "SELECT", "SCRIPT", "EVAL", "GET", "EXEC a", "EXEC"}
	s := start(t, Config{})
	for _, first := range states {
		for _, second := range states {
			sock, _ := net.Pipe()
			key := strings.ReplaceAll(first+second, " ", "")
			all := slices.Concat([]string{first, second}, wrong, []string{"RESET", "SET " + key + " served"})
			s.admit(&recording{Conn: sock, in: bytes.NewReader(encode(all...))}).serve()
			s.dial().do("GET "+key, "served")
		}
	}
}
