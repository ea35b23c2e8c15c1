package netns

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
)

// admin returns the address of the node's admin endpoint.
func (n *Node) admin() string { return net.JoinHostPort(n.IP, fmt.Sprint(adminPort)) }

// inside runs f in a network namespace. Its thread is discarded, because it may not have returned
// to the old namespace.
func inside(space string, f func() error) error {
	failed := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() {
			// f must not run on the main thread, which cannot be discarded and determines the
			// namespace that the system reports for the process. Keep that thread busy while
			// another one runs f.
			failed <- inside(space, f)
			runtime.UnlockOSThread()
			return
		}
		failed <- enter(space, f)
	}()
	return <-failed
}

func enter(space string, f func() error) error {
	file, err := os.Open(filepath.Join(netnsDir, space))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter namespace %s: %w", space, err)
	}
	return f()
}

// web returns an HTTP client for a node's admin endpoint. Its sockets are in the node's own
// namespace, so that network faults do not affect it.
func (l *Lab) web(node string) *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = inside(l.state.Config.space(node), func() (err error) {
				conn, err = new(net.Dialer).DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		}}}
}

// Status returns the status that a node reports.
func (l *Lab) Status(ctx context.Context, i int) (*admin.NodeStatus, error) {
	s := &admin.NodeStatus{}
	return s, l.ask(ctx, i, http.MethodGet, "/status", nil, s)
}

// SetOffloads sets the offloads of all nodes: all, none, or a comma-separated list of ack,
// broadcast, quorum and read.
func (l *Lab) SetOffloads(ctx context.Context, offloads string) error {
	for _, i := range l.Members() {
		if err := l.SetOffload(ctx, i, offloads); err != nil {
			return err
		}
	}
	return nil
}

// SetOffload sets the offloads of one node.
func (l *Lab) SetOffload(ctx context.Context, i int, offloads string) error {
	return l.ask(ctx, i, http.MethodPost, "/offload", admin.OffloadRequest{Offloads: offloads}, &admin.OffloadReply{})
}

func (l *Lab) ask(ctx context.Context, i int, method, path string, question, answer any) error {
	b, err := json.Marshal(question)
	if err != nil {
		return err
	}
	n := l.Nodes()[i]
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.admin()+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	web := l.web(n.Name)
	if method != http.MethodGet { // the port only reads
		web.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return adminsock.Dial(ctx, filepath.Join(l.dataDir(n.Name), adminsock.Name))
		}}
	}
	reply, err := web.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(reply.Body, 1<<10))
		return fmt.Errorf("node %s, %s: %s: %s", n.Name, path, reply.Status, bytes.TrimSpace(why))
	}
	return json.NewDecoder(reply.Body).Decode(answer)
}

// Await waits until every node has recovered and has finished attaching its kernel programs.
func (l *Lab) Await(ctx context.Context) error {
	for _, i := range l.Members() {
		if err := l.AwaitNode(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// AwaitNode waits for one node, as [Lab.Await] does for all.
func (l *Lab) AwaitNode(ctx context.Context, i int) error {
	for {
		s, err := l.Status(ctx, i)
		if err == nil && s.Normal && (s.Offload.Settled || s.Offload.AttachMode != "") {
			return nil
		}
		n := l.Nodes()[i]
		if !n.Process.runs() {
			return fmt.Errorf("%w: %s has ended: %s", ErrStopped, n.Name, l.lastWords(n.Name))
		}
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("node %s does not serve: %w (%v); its last words: %s", n.Name, ctx.Err(), err, l.lastWords(n.Name))
		}
	}
}

// lastWords returns the end of a node's log.
func (l *Lab) lastWords(node string) string {
	b, _ := os.ReadFile(l.logFile(node))
	return string(bytes.TrimSpace(b[max(0, len(b)-2<<10):]))
}
