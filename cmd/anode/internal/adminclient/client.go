// Package adminclient calls the admin endpoint of a node.
package adminclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"syscall"
	"time"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
)

const (
	// timeout limits one request. A node answers earlier, even if one of its replicas does not.
	timeout = 15 * time.Second
	// maxBody limits a response. The status of a node with the most shards takes a fifth of it.
	maxBody = 32 << 20
	// maxListItems limits each list in a response. A decoded item can take kilobytes.
	maxListItems = 1 << 14
)

// Client calls the admin endpoint of one node.
type Client struct {
	Addr string // host:port, or the path of a socket
	http http.Client
	// instance names the node that a socket must belong to. It may be empty.
	instance string
}

// New returns a client for the node at an address. It ignores the proxy settings of the
// environment.
func New(addr string) *Client {
	c := &Client{Addr: addr, http: http.Client{Transport: &http.Transport{}, Timeout: timeout}}
	if isSocket(addr) {
		c.http.Transport = dialSocket(addr)
	}
	return c
}

// Status returns the status of the node and its replicas.
func (c *Client) Status(ctx context.Context) (s admin.NodeStatus, err error) {
	return s, c.call(ctx, http.MethodGet, "/status", nil, &s)
}

// Ready reports whether the node is ready, and its problems.
func (c *Client) Ready(ctx context.Context) (admin.Health, error) { return c.health(ctx, "/readyz") }

// Live reports whether the loops of the node's replicas run.
func (c *Client) Live(ctx context.Context) (admin.Health, error) { return c.health(ctx, "/livez") }

func (c *Client) health(ctx context.Context, path string) (h admin.Health, err error) {
	// The status code repeats what the body says.
	_, body, err := c.do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return h, err
	}
	var has struct{ OK *bool }
	if json.Unmarshal(body, &has) != nil || has.OK == nil || json.Unmarshal(body, &h) != nil {
		return h, c.noNode()
	}
	return h, nil
}

// SwitchOffloads switches offloads of the node's replicas on or off.
func (c *Client) SwitchOffloads(ctx context.Context, q admin.OffloadRequest) (r admin.OffloadReply, err error) {
	return r, c.command(ctx, "/offload", q, &r)
}

// SetCommit sets how the node commits transactions: [admin.CommitTapir] or [admin.CommitLog].
func (c *Client) SetCommit(ctx context.Context, commit string) error {
	q := admin.CommitRequest{Commit: commit}
	return c.command(ctx, "/commit", q, &q)
}

// call sends a request and decodes the response. The node's own error message is returned as it is.
func (c *Client) call(ctx context.Context, method, path string, request, response any) error {
	answer, body, err := c.do(ctx, method, path, request)
	if err != nil {
		return err
	}
	var refused admin.Error
	switch {
	case answer.StatusCode == http.StatusOK && json.Unmarshal(body, response) == nil:
		return nil
	case json.Unmarshal(body, &refused) == nil && refused.Text != "":
		return &refusal{addr: c.Addr, code: answer.StatusCode, text: refused.Text, body: body}
	}
	return c.noNode()
}

// refusal is the error with which a node has answered.
type refusal struct {
	addr string
	code int // the HTTP status
	text string
	body []byte // the whole answer
}

func (r *refusal) Error() string { return printable.Sprintf("node at %s: %s", r.addr, r.text) }

func (c *Client) do(ctx context.Context, method, path string, request any) (answer *http.Response, body []byte, err error) {
	var encoded bytes.Buffer
	if request != nil {
		if err := json.NewEncoder(&encoded).Encode(request); err != nil {
			return nil, nil, err
		}
	}
	host := c.Addr
	if isSocket(host) {
		host = "localhost"
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+host+path, &encoded)
	if err != nil {
		return nil, nil, fmt.Errorf("admin address %q: must be host:port, such as %s", c.Addr, admin.DefaultAddr)
	}
	r.Header.Set("Content-Type", "application/json")
	if c.instance != "" {
		r.Header.Set(adminsock.InstanceHeader, c.instance)
	}
	response, err := c.http.Do(r)
	if err != nil {
		return nil, nil, c.unreachable(err)
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxBody+1)); err != nil {
		return nil, nil, c.unreachable(err)
	}
	if len(body) > maxBody || hasLongList(body) {
		return nil, nil, fmt.Errorf("the answer is too large, the limit is %d bytes and %d items in a list: %w", maxBody, maxListItems, c.noNode())
	}
	return response, body, nil
}

// hasLongList reports whether a list or an object in some JSON exceeds maxListItems.
func hasLongList(body []byte) bool {
	items := []int{0} // of the open lists and objects
	for d := json.NewDecoder(bytes.NewReader(body)); len(items) < maxListItems; {
		token, err := d.Token()
		if err != nil {
			return false
		}
		last := len(items) - 1
		if items[last]++; items[last] > maxListItems {
			break
		}
		switch token {
		case json.Delim('['), json.Delim('{'):
			items = append(items, 0)
		case json.Delim(']'), json.Delim('}'):
			items = items[:last]
		}
	}
	return true
}

func (c *Client) unreachable(err error) error {
	if socket, ok := errors.AsType[*fs.PathError](err); ok {
		return socketError(socket)
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("cannot connect to the admin endpoint at %s: %w\nHint: check that the node runs, and that --admin is the address that its configuration file sets", c.Addr, syscall.ECONNREFUSED)
	}
	return fmt.Errorf("no answer from the admin endpoint at %s: %w", c.Addr, err)
}

func (c *Client) noNode() error {
	return fmt.Errorf("no anode node listens at %s, but another HTTP server", c.Addr)
}
