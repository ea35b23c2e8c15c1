package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/wait"
)

// route is one path of the endpoint.
type route struct {
	path    string
	method  string
	use     use
	within  time.Duration
	handler http.Handler
}

func (e *Endpoint) routes() []route {
	all := []route{
		{"/status", http.MethodGet, reads, answerTime, inJSON(e.status)},
		{"/livez", http.MethodGet, reads, answerTime, inJSON(e.livez)},
		{"/readyz", http.MethodGet, reads, answerTime, inJSON(e.readyz)},
		{"/metrics", http.MethodGet, reads, answerTime, e.metrics()},
		{"/offload", http.MethodPost, commands, answerTime, inJSON(e.switchOffloads)},
		{"/commit", http.MethodPost, commands, answerTime, inJSON(e.switchCommit)},
		{"/losses", http.MethodGet, reads, answerTime, inJSON(e.losses)},
		{"/recover", http.MethodPost, commands, answerTime, inJSON(e.decide)},
	}
	if e.pprof { // stack traces show the arguments of functions, and so parts of keys and secrets
		for path, h := range map[string]http.HandlerFunc{
			"/debug/pprof/": pprof.Index, "/debug/pprof/cmdline": pprof.Cmdline, "/debug/pprof/profile": pprof.Profile,
			"/debug/pprof/symbol": pprof.Symbol, "/debug/pprof/trace": pprof.Trace,
		} {
			all = append(all, route{path, http.MethodGet, commands, profileTime, h})
		}
	}
	return all
}

// handler answers up to maxRequests at a time.
func (e *Endpoint) handler() http.Handler {
	mux := http.NewServeMux()
	var paths []string
	for _, r := range e.routes() {
		mux.Handle(r.path, e.available(r))
		paths = append(paths, r.path)
	}
	slices.Sort(paths)
	mux.Handle("/", inJSON(func(r *http.Request) (int, any) {
		return http.StatusNotFound, complain("there is no %.100q: there are %s", r.URL.Path, strings.Join(paths, ", "))
	}))
	busy := inJSON(func(*http.Request) (int, any) {
		return http.StatusServiceUnavailable, complain("%d requests are being answered: ask again", cap(e.room))
	})
	misnamed := inJSON(func(r *http.Request) (int, any) {
		return http.StatusForbidden, complain("%.100q is not a name of this node: use its address, localhost, "+
			"or the name that the configuration has for the node's host or its admin endpoint", r.Host)
	})
	misled := inJSON(func(*http.Request) (int, any) {
		return http.StatusMisdirectedRequest, complain("this is another node than the one at the admin address: " +
			"run the command on the host of that one, or in its container")
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !e.named(r.Host) {
			misnamed(w, r)
			return
		}
		if meant := r.Header.Get(adminsock.InstanceHeader); meant != "" && meant != e.instance {
			misled(w, r)
			return
		}
		room := e.room
		if own, probe := e.probes[r.URL.Path]; probe {
			room = own
		}
		select {
		case room <- struct{}{}:
			defer func() { <-room }()
			if e.awaitOpen(r.Context()) {
				mux.ServeHTTP(w, r)
			} else {
				inJSON(starting)(w, r)
			}
		default:
			busy(w, r)
		}
	})
}

// awaitOpen waits for a node that starts, but not for one that has much to read or a disk that
// hangs.
func (e *Endpoint) awaitOpen(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, LookTime)
	defer cancel()
	return wait.Closed(e.opened) || wait.For(ctx, e.opened)
}

// starting answers for such a node. It lives, because a restart would begin the same work again.
func starting(r *http.Request) (int, any) {
	const text = "the node starts, and reads its data: if that lasts, look at its log and its disk"
	switch r.URL.Path {
	case "/livez":
		return http.StatusOK, Health{OK: true}
	case "/readyz":
		return http.StatusServiceUnavailable, Health{Problems: []Problem{{Cause: CauseRecovering, Severity: Failure, Text: text}}}
	}
	return http.StatusServiceUnavailable, Error{text}
}

// available returns the handler of a route. A node that has not started answers only the probes,
// and refuses all else with its reason.
func (e *Endpoint) available(r route) http.Handler {
	waiting, ok := e.node.(interface{ Unavailable() string })
	if !ok || r.path == "/livez" || r.path == "/readyz" {
		return e.allowed(r)
	}
	return inJSON(func(*http.Request) (int, any) { return http.StatusServiceUnavailable, Error{waiting.Unavailable()} })
}

// named reports whether the Host header of a request names this node. A page in a browser can make
// its own name resolve to this machine (DNS rebinding), and could then read the answers. It cannot
// do so under an address, or under a name that an operator has chosen.
func (e *Endpoint) named(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "" || host == "localhost" {
		return true // every browser sends the header
	}
	return slices.ContainsFunc(e.names, func(name string) bool { return strings.EqualFold(name, host) })
}

// guarded accepts requests with the route's method, and bounds the time and size of each. GET
// includes HEAD.
func (r route) guarded() http.Handler {
	allowed := r.method
	if r.method == http.MethodGet {
		allowed += ", " + http.MethodHead
	}
	refuse := inJSON(func(q *http.Request) (int, any) {
		return http.StatusMethodNotAllowed, complain("%.20s is not for %s: use %s", q.Method, r.path, allowed)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if !slices.Contains(strings.Split(allowed, ", "), q.Method) {
			w.Header().Set("Allow", allowed)
			refuse(w, q)
			return
		}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(r.within)) // if that fails, the server's own remains
		ctx, cancel := context.WithTimeout(q.Context(), r.within)
		defer cancel()
		q.Body = http.MaxBytesReader(w, q.Body, bodyBytes)
		r.handler.ServeHTTP(w, q.WithContext(ctx))
	})
}

// inJSON sends an answer as one line of JSON.
func inJSON(answer func(*http.Request) (code int, body any)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		code, body := answer(r)
		line, err := json.Marshal(body)
		if err != nil {
			panic(fmt.Sprintf("admin: an answer of ours is no JSON: %v", err))
		}
		h := w.Header()
		h.Set("Content-Type", "application/json")
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		w.WriteHeader(code)
		_, _ = w.Write(append(line, '\n'))
	}
}

// Error is the answer to a request that fails.
type Error struct {
	Text string `json:"error"`
}

func complain(format string, args ...any) Error { return Error{fmt.Sprintf(format, args...)} }
