package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/auth/audit"
)

// use says who may use a route.
type use uint8

const (
	// reads: it changes nothing, and shows no key, value or secret. Everybody may use it.
	reads use = iota + 1
	// commands: it changes something, or can show what is in the node's memory. A port that only
	// reads refuses it, like a route without a use.
	commands
)

// ServeCommands serves all routes at a Unix socket, until the context ends. The socket has limits
// of its own, so that those who reach the port cannot keep an operator waiting. It closes l.
func (e *Endpoint) ServeCommands(ctx context.Context, l net.Listener) {
	socket := newEndpoint(Config{Pprof: e.pprof}, e.node, e.log, l, e.instance)
	socket.Open()
	socket.Run(ctx)
}

// allowed returns the handler of a route, or its refusal.
func (e *Endpoint) allowed(r route) http.Handler {
	if r.use == reads {
		return r.guarded()
	}
	if !e.readOnly {
		r.handler = e.audited(r)
		return r.guarded()
	}
	how := "this node has no data directory, and so no socket for commands"
	if e.socket != "" {
		how = "commands go to the socket " + e.socket + ": run anode on the host of the node, as root or as the user of the node"
	}
	refuse := inJSON(func(*http.Request) (int, any) {
		return http.StatusForbidden, complain("the admin port only reads; %s", how)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if e.socket != "" {
			w.Header().Set(adminsock.PathHeader, url.PathEscape(e.socket))
			w.Header().Set(adminsock.InstanceHeader, e.instance)
		}
		// The command line asks for the socket by OPTIONS, and is no offender.
		if from, err := netip.ParseAddrPort(q.RemoteAddr); err == nil && q.Method != http.MethodOptions {
			e.audit.Denied(audit.Who{Addr: from}, r.path, nil)
		}
		refuse(w, q)
	})
}

// audited logs each command, who has given it, and the status code of the answer.
func (e *Endpoint) audited(r route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		attrs := []any{"from", q.RemoteAddr}
		if conn, ok := q.Context().Value(connectionKey{}).(*connection); ok {
			if local, ok := conn.conn.(*net.UnixConn); ok {
				attrs = append([]any{"from", adminsock.Name}, adminsock.Peer(local)...)
			}
		}
		var body, compact bytes.Buffer
		q.Body = io.NopCloser(io.TeeReader(q.Body, &body))
		answer := &noted{w, http.StatusOK}
		r.handler.ServeHTTP(answer, q)
		request := audit.Text(body.Bytes())
		if answer.code == http.StatusOK && json.Compact(&compact, body.Bytes()) == nil { // it has been checked
			request = compact.String()
		}
		e.audit.Command(audit.Text(strings.Trim(q.URL.Path, "/")), append(attrs, "request", request, "status", answer.code)...)
	})
}

// noted notes the status code of an answer.
type noted struct {
	http.ResponseWriter
	code int
}

func (n *noted) WriteHeader(code int) {
	n.code = code
	n.ResponseWriter.WriteHeader(code)
}

// Unwrap lets a profile prolong the time limit of its answer.
func (n *noted) Unwrap() http.ResponseWriter { return n.ResponseWriter }
