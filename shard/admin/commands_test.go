package admin

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/adminsock"
)

// atThePort says for each route whether a port that only reads serves it.
var atThePort = map[string]bool{
	"/status": true, "/livez": true, "/readyz": true, "/metrics": true, "/losses": true,
	"/offload": false, "/commit": false, "/recover": false,
	"/debug/pprof/": false, "/debug/pprof/cmdline": false, "/debug/pprof/profile": false, "/debug/pprof/symbol": false, "/debug/pprof/trace": false,
}

func request(e *Endpoint, method, path, body, instance string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(adminsock.InstanceHeader, instance)
	e.server.Handler.ServeHTTP(w, r)
	return w
}

func readOnlyPort() string {
	e := newEndpoint(Config{Pprof: true, ReadOnly: true, Socket: "/data/admin.sock"}, idle{}, slog.New(slog.DiscardHandler), nil, "this")
	e.Open()
	for _, r := range e.routes() {
		served, decided := atThePort[r.path]
		if !decided || r.use == 0 || served && r.method != http.MethodGet {
			return r.path + " needs a decision: does it only read, and show no key, value or secret?"
		}
		w := request(e, r.method, r.path, "{}", "")
		if served != (w.Code == http.StatusOK) || !served && (w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "/data/admin.sock")) {
			return fmt.Sprintf("%s: %d %.200s", r.path, w.Code, w.Body)
		}
	}
	return ""
}

// loggedCommands gives a command, a wrong one, and one that is meant for another node.
func loggedCommands() string {
	var log bytes.Buffer
	e := newEndpoint(Config{}, idle{}, slog.New(slog.NewTextHandler(&log, nil)), nil, "this")
	e.Open()
	request(e, http.MethodGet, "/status", "", "")
	request(e, http.MethodPost, "/commit", strings.Repeat(" ", 100)+`{"commit": "log"}`, "this")
	request(e, http.MethodPost, "/recover", "\x1b", "")
	if w := request(e, http.MethodPost, "/commit", `{"commit":"log"}`, "other"); w.Code != http.StatusMisdirectedRequest {
		return fmt.Sprintf("a command for another node: %d %s", w.Code, w.Body)
	}
	got := log.String()
	if strings.Count(got, "\n") != 2 || !strings.Contains(got, `audit=command command=commit from=192.0.2.1:1234 request="{\"commit\":\"log\"}" status=200`) ||
		!strings.Contains(got, `command=recover from=192.0.2.1:1234 request=\x1b status=400`) {
		return "the log has: " + got
	}
	return ""
}

func TestWhoMayGiveCommands(t *testing.T) {
	for _, how := range []string{readOnlyPort(), loggedCommands()} {
		if how != "" {
			t.Error(how)
		}
	}
}
