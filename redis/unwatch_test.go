package redis

import (
	"testing"
	"time"

	"github.com/anodekv/anode/client/extra"
)

func TestAWatchThatHasEndedKeepsNoVersions(t *testing.T) { endWatches(t) }

// endWatches ends a WATCH of an absent key in each way.
func endWatches(t testing.TB) {
	s := start(t, Config{})
	c := s.dial()
	for _, end := range [][]string{
		{"UNWATCH", "OK"},
		{"RESET", "RESET"},
		{"MULTI", "OK", "DISCARD", "OK"},
		{"MULTI", "OK", "INCR n", "QUEUED", "EXEC", "[1]"},
		{"MULTI", "OK", "NONSENSE", "ERR ...", "EXEC", "EXECABORT ..."},
	} {
		c.do("WATCH absent", "OK")
		c.do(end...)
		// The server has short transactions of its own. A reader is forgotten after half a minute.
		for began := time.Now(); extra.Of(s.db).Readers() > 0; time.Sleep(time.Millisecond) {
			if time.Since(began) > patience/3 {
				t.Fatalf("versions are kept after %q", end)
			}
		}
	}
}
