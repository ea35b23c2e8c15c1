package redis

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/fleet"
)

// pingEvery is how often a server asks whether the nodes are still those of its cluster.
const pingEvery = 500 * time.Millisecond

// watchCluster returns [client.ErrRefounded] when the cluster was bootstrapped again, an error when
// the server's credential is revoked, or nil when the context ends. It also notes whether the nodes
// answer, and their mode of encryption.
func (s *server) watchCluster(ctx context.Context) error {
	for {
		waiting, cancel := context.WithTimeout(ctx, s.cutOffAfter)
		err := s.db.Ping(waiting)
		cancel()
		s.demands.follow(extra.Of(s.db).RequiresEncryption(), s.connections)
		if errors.Is(err, client.ErrRefounded) {
			return err
		}
		if errors.Is(err, client.ErrDenied) {
			return notAdmin(err)
		}
		if err != nil && ctx.Err() == nil {
			s.cutOff.Store(&err)
		} else {
			s.cutOff.Store(nil)
		}
		if !wait.Sleep(ctx, pingEvery) {
			return nil
		}
	}
}

// reopen opens the successor of a client. It tries until the cluster answers.
func reopen(ctx context.Context, db *client.Client, log *slog.Logger) (*client.Client, error) {
	for first := true; ; first = false {
		opening, cancel := context.WithTimeout(ctx, defaultTimeout)
		next, err := db.Reopen(opening)
		cancel()
		switch {
		case err == nil || ctx.Err() != nil:
			return next, err
		case errors.Is(err, client.ErrInvalid):
			return nil, errors.Join(errCannotReopen, err)
		case first:
			log.Warn("the Redis server cannot connect to the cluster, and tries again", "error", err)
		}
		time.Sleep(retryPause)
	}
}

var errCannotReopen = errors.New("the cluster was founded again, and the Redis server cannot connect to it")

// relay passes the connections of a listener to one server after the other.
type relay struct {
	net.Listener
	accepted chan accepted
}

type accepted struct {
	sock net.Conn
	err  error
}

// run accepts connections until the context ends. The caller closes the listener then.
func (r *relay) run(ctx context.Context) {
	for {
		sock, err := r.Listener.Accept()
		select {
		case r.accepted <- accepted{sock, err}:
		case <-ctx.Done():
			if err == nil {
				_ = sock.Close()
			}
			return
		}
	}
}

// turn is a relay for one server. It counts as closed after end. The server joins the fleet before
// it serves its first client.
type turn struct {
	*relay
	end   <-chan struct{}
	fleet *fleet.Fleet
}

func (t turn) Accept() (net.Conn, error) {
	select {
	case a := <-t.accepted:
		if a.err == nil {
			t.fleet.Join()
		}
		return a.sock, a.err
	case <-t.end:
		return nil, net.ErrClosed
	}
}
