package redis

import (
	"context"
	"testing"

	"github.com/anodekv/anode/client"
)

// A read that should join its batch does so even if its time has just ended. Otherwise the client
// would get the server's note to itself as an error.
func TestOnlyAnOutageOrATimeoutAnswersARead(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for err, want := range map[error][2]bool{
		nil:                   {true, true},
		client.ErrUnavailable: {true, true},
		client.ErrConflict:    {false, true},
		errQueue:              {false, false},
		client.ErrDenied:      {false, false},
	} {
		if got := [2]bool{answersRead(t.Context(), err), answersRead(ended, err)}; got != want {
			t.Errorf("%v is final within the time and after it: %v, want %v", err, got, want)
		}
	}
}
