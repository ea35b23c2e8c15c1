package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/anodekv/anode/internal/adminsock"
)

// isSocket reports whether an address is the path of a socket.
func isSocket(addr string) bool { return strings.Contains(addr, "/") }

func dialSocket(path string) *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return adminsock.Dial(ctx, path) }}
}

// command sends a command. If the admin port only reads, it goes to the socket that the port names.
func (c *Client) command(ctx context.Context, path string, request, response any) error {
	to, err := c.commandTaker(ctx, path)
	if err != nil {
		return err
	}
	return to.call(ctx, http.MethodPost, path, request, response)
}

// commandTaker asks the port where a command goes. It believes only a port of this machine, and
// only a path with the usual name: a stranger must not direct an operator's command to a socket of
// his choice.
func (c *Client) commandTaker(ctx context.Context, path string) (*Client, error) {
	if isSocket(c.Addr) {
		return c, nil
	}
	here := false
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { here = sameMachine(got.Conn.LocalAddr(), got.Conn.RemoteAddr()) }}
	answer, _, err := c.do(httptrace.WithClientTrace(ctx, trace), http.MethodOptions, path, nil)
	if err != nil {
		return nil, err
	}
	socket, err := url.PathUnescape(answer.Header.Get(adminsock.PathHeader))
	instance := answer.Header.Get(adminsock.InstanceHeader)
	if err != nil || !here || instance == "" || !filepath.IsAbs(socket) || filepath.Base(socket) != adminsock.Name {
		return c, nil // it takes the command, or says why not
	}
	to := New(socket)
	to.instance = instance
	return to, nil
}

func sameMachine(local, remote net.Addr) bool {
	from, _ := local.(*net.TCPAddr)
	to, _ := remote.(*net.TCPAddr)
	return from != nil && to != nil && (to.IP.IsLoopback() || to.IP.Equal(from.IP))
}

// socketError explains why the socket for commands cannot be used.
func socketError(err *fs.PathError) error {
	hint := "check that the node runs, and run the command on its host, or in its container"
	switch {
	case errors.Is(err, fs.ErrPermission):
		hint = "run the command as root, or as the user of the node"
	case errors.Is(err, syscall.ECONNREFUSED):
		hint = "no node listens there; start it"
	}
	return fmt.Errorf("cannot %w\nHint: commands go to this socket; %s", err, hint)
}
