package admin

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// idle is a node without replicas.
type idle struct{}

func (idle) Describe(context.Context) NodeStatus                                  { return NodeStatus{Normal: true} }
func (idle) Problems(context.Context) []Problem                                   { return nil }
func (idle) SetOffloads(context.Context, *topology.ID, replica.Offloads) error    { return nil }
func (idle) DropOffloads(context.Context, *topology.ID, replica.Offloads) error   { return nil }
func (idle) SetFastCommits(bool)                                                  {}
func (idle) Losses(context.Context) ([]Loss, error)                               { return nil, nil }
func (idle) AcceptLoss(context.Context, topology.ID, *string) (l Loss, err error) { return l, nil }

// listen runs an endpoint until the end of the test.
func listen(t *testing.T) *Endpoint {
	t.Helper()
	e, err := Listen(t.Context(), Config{Addr: "127.0.0.1:0"}, idle{}, slog.New(slog.DiscardHandler), "x")
	if err != nil {
		t.Fatal(err)
	}
	e.Open()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); e.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
	return e
}

// Beyond maxRequests, requests are rejected at once.
func TestTooManyRequests(t *testing.T) {
	e := listen(t)
	ask := func() *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		e.server.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/status", nil))
		return w
	}
	for range maxRequests {
		e.room <- struct{}{}
	}
	if w := ask(); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "requests are being answered") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	for range maxRequests {
		<-e.room
	}
	if w := ask(); w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// Many slow connections do not delay other requests, and are closed.
func TestTricklersAtTheAdminEndpoint(t *testing.T) {
	n := listen(t)
	var crowd []net.Conn
	t.Cleanup(func() {
		for _, c := range crowd {
			c.Close()
		}
	})
	for i := range 3 * maxConnections {
		c, err := net.Dial("tcp", n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		crowd = append(crowd, c)
		if _, err := io.WriteString(c, "GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: "); err != nil && i < maxConnections {
			t.Fatal(err)
		}
		if i%16 == 0 {
			livez(t, n.Addr())
		}
		for _, c := range crowd[max(0, len(crowd)-8):] {
			_, _ = c.Write([]byte("z")) // some of them are gone already
		}
	}
	if open := n.connections.count(); open > maxConnections {
		t.Errorf("%d connections are open", open)
	}
	for i, c := range crowd[:maxConnections] {
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))
		if b, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("connection %d, the oldest, is still there: %d bytes, %v", i, b, err)
		}
	}
}

// livez asks on a connection of its own.
func livez(t *testing.T, addr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/livez", nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Fatal(answer.Status)
	}
}

// A connection with a running request is not closed in favour of a new one.
func TestWhoIsAnsweredStays(t *testing.T) {
	g := &connections{}
	ctx := context.Background()
	first, peer := net.Pipe()
	defer peer.Close()
	r := (&http.Request{}).WithContext(g.add(ctx, first))
	g.mark(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		var others []net.Conn
		for range 2 * maxConnections {
			c, other := net.Pipe()
			others = append(others, other)
			g.add(ctx, c)
		}
		if g.count() != maxConnections || g.open[0].conn != first || !g.open[0].serving {
			t.Errorf("%d are open, the first of them %+v", g.count(), g.open[0])
		}
		for _, c := range others {
			c.Close()
		}
	})).ServeHTTP(nil, r)
	if g.open[0].serving {
		t.Error("answered, and still held")
	}
	g.change(first, http.StateClosed)
	if g.count() != maxConnections-1 {
		t.Errorf("%d are open", g.count())
	}
}

// count returns the number of open connections.
func (c *connections) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}
