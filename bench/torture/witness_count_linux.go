package torture

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// redisAddress is in the clients' namespace.
	redisAddress = "127.0.0.1:6379"
	redisList    = "list"
	countPause   = 20 * time.Millisecond
)

// countTask is the task of the client process that counts, and pushes numbers to a Redis list.
type countTask struct {
	Cluster history.Cluster `json:"cluster"`
	// Next is the first number to push.
	Next int `json:"next"`
	// List says that the process only reads the list.
	List bool `json:"list"`
	// Bulk is the number of keys in the bulk. Fill says that the process only writes them.
	Bulk int  `json:"bulk"`
	Fill bool `json:"fill"`
}

// countResult has the numbers whose push was acknowledged, and the first one that was not sent.
type countResult struct {
	Pushed []int `json:"pushed"`
	Next   int   `json:"next"`
	// Counts says how often the bulk was counted.
	Counts int `json:"counts"`
}

// write writes until the context ends.
func (t *countTask) write(ctx context.Context) (countResult, error) {
	done := countResult{Next: t.Next}
	var both errgroup.Group
	both.Go(func() error { return t.count(ctx) })
	if t.Bulk > 0 {
		both.Go(func() (err error) { done.Counts, err = t.countBulk(ctx); return err })
	}
	both.Go(func() error {
		conn, err := dialRedis(ctx, t.Cluster.Key)
		if err != nil {
			return err
		}
		defer conn.Close()
		for ; wait.Sleep(ctx, countPause); done.Next++ {
			reply, err := conn.do("RPUSH", redisList, done.Next)
			if err != nil {
				return err
			}
			if reply[0] == ':' { // faults cause errors
				done.Pushed = append(done.Pushed, done.Next)
			}
		}
		return nil
	})
	err := both.Wait()
	return done, err
}

func (t *countTask) count(ctx context.Context) error {
	db, err := openCluster(context.WithoutCancel(ctx), t.Cluster, false)
	if err != nil {
		return err
	}
	defer db.Close()
	for err == nil && wait.Sleep(ctx, countPause) {
		one, cancel := context.WithTimeout(context.WithoutCancel(ctx), ledgerTimeout)
		err = unexpected(db.Update(one, func(ctx context.Context, tx *client.Txn) error {
			count, err := readCount(ctx, tx)
			if err != nil {
				return err
			}
			next := []byte(strconv.Itoa(count + 1))
			return errors.Join(tx.Put(ctx, countKey, next), tx.Put(ctx, markKey(count+1), next))
		}))
		cancel()
	}
	return err
}

func readCount(ctx context.Context, from interface {
	Get(context.Context, string) ([]byte, error)
}) (int, error) {
	value, err := from.Get(ctx, countKey)
	if errors.Is(err, client.ErrNotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(value))
}

// openCluster opens a client. With reserved, it sees the keys of Redis collections, too.
func openCluster(ctx context.Context, c history.Cluster, reserved bool) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	return client.Open(ctx, client.Config{Servers: c.Servers, Key: c.Key, ReservedKeys: reserved})
}

// readList returns the numbers of the Redis list.
func readList(ctx context.Context, key []byte) (list []int, err error) {
	const page = 1000
	conn, err := dialRedis(ctx, key)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for size := page; size == page; {
		reply, err := conn.do("LRANGE", redisList, len(list), len(list)+page-1)
		if err != nil {
			return nil, err
		}
		if _, err := fmt.Sscanf(reply, "*%d", &size); err != nil {
			return nil, fmt.Errorf("LRANGE: %s", reply)
		}
		for range size {
			var length, n int
			if _, err := fmt.Fscanf(conn.replies, "$%d\n%d\n", &length, &n); err != nil {
				return nil, fmt.Errorf("LRANGE: %w", err)
			}
			list = append(list, n)
		}
	}
	return list, nil
}

// redisConn is a connection to the Redis server. Unlike a library, it never retries a command.
type redisConn struct {
	net.Conn
	replies *bufio.Reader
}

// dialRedis waits for a server that is starting, and logs in with the client key.
func dialRedis(ctx context.Context, key []byte) (*redisConn, error) {
	for until := time.Now().Add(settleTimeout); ; {
		conn, err := net.Dial("tcp", redisAddress)
		if err == nil {
			c := &redisConn{conn, bufio.NewReader(conn)}
			if reply, err := c.do("AUTH", hex.EncodeToString(key)); reply != "+OK" {
				return nil, errors.Join(fmt.Errorf("the Redis server answers AUTH with %q", reply), err, conn.Close())
			}
			return c, nil
		}
		if time.Now().After(until) || !wait.Sleep(ctx, countPause) {
			return nil, err
		}
	}
}

// do sends a command, and returns the first line of the reply.
func (c *redisConn) do(words ...any) (string, error) {
	if err := c.SetDeadline(time.Now().Add(restTime)); err != nil {
		return "", err
	}
	if _, err := fmt.Fprintln(c, words...); err != nil {
		return "", err
	}
	line, err := c.replies.ReadString('\n')
	return strings.TrimSuffix(line, "\r\n"), err
}
