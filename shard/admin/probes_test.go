package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

func TestProbesAreAlwaysAnswered(t *testing.T) {
	if wrong := unansweredProbe(t); wrong != "" {
		t.Error(wrong)
	}
}

// unansweredProbe asks a node that reads its data, and then one whose other places are taken.
func unansweredProbe(t *testing.T) (wrong string) {
	synctest.Test(t, func(*testing.T) {
		e := newEndpoint(Config{}, idle{}, slog.New(slog.DiscardHandler), nil, "")
		ask := func() (codes []int) {
			for _, path := range []string{"/livez", "/readyz", "/status"} {
				w := httptest.NewRecorder()
				e.server.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
				codes = append(codes, w.Code)
			}
			return codes
		}
		starting := ask()
		e.Open()
		for range maxRequests {
			e.room <- struct{}{}
		}
		if got := fmt.Sprint(starting, ask()); got != "[200 503 503] [200 200 503]" {
			wrong = "the codes are " + got
		}
	})
	return wrong
}
