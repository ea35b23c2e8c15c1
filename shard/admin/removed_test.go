package admin

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Without its shard, a request to /offload would switch all shards.
func TestRequestsWithRemovedNamesAreRefused(t *testing.T) {
	e := &Endpoint{node: idle{}, log: slog.New(slog.DiscardHandler), room: make(chan struct{}, 1), opened: make(chan struct{})}
	e.Open()
	for _, c := range []struct{ method, path, body string }{
		{http.MethodPost, "/recover", `{"group":1,"accept_data_loss":true}`},
		{http.MethodPost, "/offload", `{"group":1,"offloads":"all"}`},
		{http.MethodGet, "/metrics?labels=deprecated", ""},
	} {
		r, w := httptest.NewRequest(c.method, "http://localhost"+c.path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		e.handler().ServeHTTP(w, r)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "shard") {
			t.Errorf("%s: %d %s", c.path, w.Code, w.Body)
		}
	}
}
