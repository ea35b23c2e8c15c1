package audit

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// logged returns what a log has when the last period of some events has ended.
func logged(t *testing.T, events func(*Log)) string {
	var out lines
	synctest.Test(t, func(*testing.T) {
		events(New(slog.New(slog.NewJSONHandler(&out, nil))))
		time.Sleep(period)
		synctest.Wait()
	})
	return out.text.String()
}

var billing = Who{"billing", 7, netip.MustParseAddrPort("10.0.0.7:4000")}

// lacks says which of some texts a log does not have as often as it should.
func lacks(log string, want map[string]int) string {
	for text, n := range want {
		if got := strings.Count(log, text); got != n {
			return fmt.Sprintf("%d times %s, want %d", got, text, n)
		}
	}
	return ""
}

// flood lets strangers fail to log in, also under the ID of a user who is denied a key meanwhile.
func flood(t *testing.T) string {
	var counts Counts
	log := logged(t, func(l *Log) {
		for id := range wire.CredentialID(1000) {
			l.LoginFailed(Who{ID: id}, "unknown")
			l.LoginFailed(billing, "wrong")
			l.Command("commit")
		}
		l.Denied(billing, "Read", []byte("k"))
		time.Sleep(period + 1)
		l.LoginFailed(billing, "later")
		counts = l.Counts()
	})
	if counts != (Counts{FailedLogins: 2001, Denials: 1}) {
		return fmt.Sprintf("%+v", counts)
	}
	return lacks(log, map[string]int{`"unknown"`: 10, `"wrong"`: 10, `"later"`: 1, `"count":990`: 2, `"commit"`: 1000,
		`"audit":"denied","user":"billing","id":"0000000000000007","from":"10.0.0.7:4000","request":"Read","key":"k"`: 1})
}

// crowd lets more users log in than the log tells apart.
func crowd(t *testing.T) string {
	return lacks(logged(t, func(l *Log) {
		for id := range wire.CredentialID(maxSources + 100) {
			l.Login(Who{User: "u", ID: id})
		}
	}), map[string]int{"has logged in": maxSources + 10, `"count":90`: 1})
}

func oddKeys(t *testing.T) string {
	return lacks(logged(t, func(l *Log) {
		l.Denied(billing, "Read", []byte("é\xff\x7f\n\u202e"))
		l.Denied(billing, "Read", bytes.Repeat([]byte("k"), 4096))
		l.UserChanged(billing, &perm.Record{Name: "u", Permissions: perm.Permissions{Read: []string{"", "\xff"}}, PSK: [32]byte{211}})
	}), map[string]int{`"key":"é\\xff\\x7f\\n\\u202e"`: 1, `"key":"` + strings.Repeat("k", MaxText) + `..."`: 1, `"read":"[\"\" \"\\xff\"]"`: 1, "211": 0})
}

func TestLinesAreLimitedAndStayText(t *testing.T) {
	for _, how := range []string{flood(t), crowd(t), oddKeys(t)} {
		if how != "" {
			t.Error(how)
		}
	}
}
