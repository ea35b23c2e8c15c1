package offloadtest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/redis/go-redis/v9"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// A path is one way on which data crosses the network.
type path struct {
	name  string
	users []string
	// use sends the markers along the path. It may be called again.
	use     func(context.Context, *trip) error
	markers func(*trip) []string
	// Each carrier must carry all markers, and each counter of the nodes must rise.
	carriers []carrier
	counters []string
}

const limited = "limited"

var both, once = []string{limited, "default"}, []string{limited}

func keyAndValue(t *trip) []string { return []string{t.keyMarker, t.valueMarker} }
func keyAlone(t *trip) []string    { return []string{t.keyMarker} }
func valueAlone(t *trip) []string  { return []string{t.valueMarker} }
func zoneAlone(*trip) []string     { return []string{markedZone} }

func carried(w way, kinds ...wire.Kind) (all []carrier) {
	for _, k := range kinds {
		all = append(all, carrier{k, w})
	}
	return all
}

func answered(kind string) string { return `anode_request_duration_seconds_count kind="` + kind + `"` }

// paths are followed in this order. A leader keeps 4 MiB of its log, so an empty replica gets a
// copy of the log before the large values, and a snapshot after more than that.
var paths = []path{
	{"proposals", both, propose, keyAndValue, carried(inDatagram, wire.KindPropose), []string{"anode_offload_proposals_total"}},
	{"small values", both, putAndGet(client.TransportUDP, smallValue), valueAlone, carried(inDatagram, wire.KindAccept, wire.KindReadReply),
		[]string{`anode_offload_commands_total by="kernel"`, answered("read")}},
	{"reads", both, putAndGet(client.TransportUDP, smallValue), keyAlone, carried(inDatagram, wire.KindRead), []string{answered("read")}},
	{"operations", both, appendTo, keyAndValue, carried(inDatagram, wire.KindSubmit, wire.KindAccept), []string{answered("submit")}},
	{"two shards", both, acrossShards, keyAndValue, carried(inDatagram, wire.KindPrepare, wire.KindAccept), []string{answered("prepare")}},
	{"scans", both, scan, keyAndValue, carried(inDatagram, wire.KindScanReply), []string{answered("scan")}},
	{"watches", both, watch, keyAndValue, carried(inDatagram, wire.KindWatchReply), []string{answered("watch")}},
	{"pieces", both, putAndGet(client.TransportUDP, 8000), valueAlone, carried(inPieces, wire.KindSubmit, wire.KindAccept, wire.KindReadReply), nil},
	{"a copy of the log", once, emptied(1, 30_000), keyAndValue, carried(anyWay, wire.KindEntries), nil},
	{"large values", both, putAndGet(client.TransportUDP, largeValue), valueAlone, carried(inStream, wire.KindSubmit, wire.KindAccept, wire.KindReadReply), nil},
	{"tunnels", both, putAndGet(client.TransportTCP, smallValue, largeValue), valueAlone, carried(inTunnel, wire.KindSubmit, wire.KindReadReply),
		[]string{"anode_tunnel_datagrams_total"}},
	{"status", both, contend, keyAlone, carried(inDatagram, wire.KindStatusReply), []string{"anode_discovery_statuses_total"}},
	{"Redis", both, throughRedis, keyAndValue, []carrier{{way: atRedis}}, nil},
	{"the directory for a command", once, plan, zoneAlone, carried(inDatagram, wire.KindBootstrapReply), nil},
	{"a snapshot", once, emptied(5, 1<<20), keyAndValue, carried(anyWay, wire.KindSnapshot), []string{"anode_snapshot_sent_bytes_total"}},
	{"the directory among nodes", once, join, zoneAlone, carried(inDatagram, wire.KindBootstrap, wire.KindBootstrapReply), nil},
	{"fragments", once, withoutTCP, keyAndValue, carried(inFragments, wire.KindAccept), []string{"anode_transport_fragmented_total"}},
}

// Sizes of values.
const smallValue, largeValue = 100, 200_000

// trip is one user on one path, with markers of its own.
type trip struct {
	*capture
	limited                bool
	keyMarker, valueMarker string
	// valueBytes is the size of the last value.
	valueBytes int
}

func (c *capture) trip(path, user string) *trip {
	name := strings.ReplaceAll(path, " ", "-") + "-" + user + "-5e1f"
	t := &trip{capture: c, limited: user == limited && !c.clear, keyMarker: "key-" + name, valueMarker: "value-" + name}
	c.hide(t.keyMarker, []byte(t.keyMarker))
	c.hide(t.valueMarker, []byte(t.valueMarker))
	return t
}

// key returns a marked key. It has the marker twice, because a snapshot may be cut anywhere.
func (t *trip) key(suffix ...any) string {
	key := markedPrefix + t.keyMarker + t.keyMarker + fmt.Sprint(suffix...)
	t.hide(key, []byte(key))
	return key
}

// value returns a marked value of about this size.
func (t *trip) value(size int) []byte {
	value := bytes.Repeat([]byte(t.valueMarker), max(2, size/len(t.valueMarker)))
	t.hide(fmt.Sprint(size, " bytes of ", t.valueMarker), value)
	t.valueBytes = len(value)
	return value
}

func (t *trip) config(transport client.Transport) (cfg client.Config, err error) {
	file := t.KeyFile()
	if t.limited {
		file = t.CredentialFile(markedUser)
	}
	cfg = client.Config{Servers: t.Servers(), Transport: transport}
	cfg.Key, _, err = client.ReadKeyFile(file)
	return cfg, err
}

// with calls f with a new client.
func (t *trip) with(ctx context.Context, transport client.Transport, f func(*client.Client) error) error {
	cfg, err := t.config(transport)
	if err != nil {
		return err
	}
	db, err := client.Open(ctx, cfg)
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}

// denied provokes a denial, which names user and key.
func denied(ctx context.Context, t *trip) error {
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		if err := db.Put(ctx, t.keyMarker, t.value(smallValue)); !errors.Is(err, client.ErrDenied) {
			return fmt.Errorf("the user is not limited: %w", err)
		}
		return nil
	})
}

func putAndGet(transport client.Transport, sizes ...int) func(context.Context, *trip) error {
	return func(ctx context.Context, t *trip) error {
		return t.with(ctx, transport, func(db *client.Client) error {
			for _, size := range sizes {
				if err := db.Put(ctx, t.key(), t.value(size)); err != nil {
					return err
				}
				if got, err := db.Get(ctx, t.key()); err != nil || !bytes.Equal(got, t.value(size)) {
					return errors.Join(fmt.Errorf("read %d of %d bytes", len(got), size), err)
				}
			}
			return nil
		})
	}
}

// propose writes keys in proposals. The first commits of a client are such.
func propose(ctx context.Context, t *trip) error {
	var keys []string
	for n := len(t.proposed); len(keys) < 12; {
		err := t.with(ctx, client.TransportUDP, func(db *client.Client) error {
			for range 4 {
				n++
				key := t.key("/", n, "/")
				_, before := db.EarlyCommits()
				if err := db.Put(ctx, key, t.value(smallValue)); err != nil {
					return err
				}
				if _, after := db.EarlyCommits(); after > before {
					keys = append(keys, key)
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("after %d proposals: %w", len(keys), err)
		}
	}
	return t.guessCommands(ctx, keys)
}

// guessCommands makes the guesses of a listener who knows the commands. The journal has them in
// plaintext, so one of the byte ranges around a key there is its command.
func (t *trip) guessCommands(ctx context.Context, keys []string) error {
	const before, after = 128, 256
	for len(keys) > 0 {
		files, err := filepath.Glob(filepath.Join(t.DataDir(0), "journal-*", "*"))
		if err != nil {
			return err
		}
		for _, file := range files {
			journal, _ := os.ReadFile(file) // it may have been renamed
			keys = slices.DeleteFunc(keys, func(key string) bool {
				at := bytes.Index(journal, []byte(key))
				if at < 0 || !bytes.Contains(journal[at:], t.value(smallValue)) {
					return false
				}
				for from := max(0, at-before); from < at; from++ {
					for to := at + len(key); to <= min(len(journal), at+len(key)+after); to++ {
						t.proposed[key] = append(t.proposed[key], xxhash.Sum64(journal[from:to]))
					}
				}
				return true
			})
		}
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("the journals %v lack %v", files, keys)
		}
	}
	return nil
}

// appendTo commits an operation with a stamp, which only the log knows. So it is no proposal.
func appendTo(ctx context.Context, t *trip) error {
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return tx.Append(ctx, t.key(), t.value(smallValue))
		}, client.StampTo(new(client.Stamp)))
	})
}

func acrossShards(ctx context.Context, t *trip) error {
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		other := 0
		for db.ShardOf(t.key(other)) == db.ShardOf(t.key()) {
			other++
		}
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.Put(ctx, t.key(), t.value(smallValue)), tx.Put(ctx, t.key(other), t.value(smallValue)))
		}, client.StampTo(new(client.Stamp)))
	})
}

func scan(ctx context.Context, t *trip) error {
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		if err := db.Put(ctx, t.key(), t.value(smallValue)); err != nil {
			return err
		}
		if got, err := db.Scan(ctx, client.ScanOptions{Prefix: t.key()}); err != nil || len(got) != 1 {
			return errors.Join(fmt.Errorf("the scan has %d keys", len(got)), err)
		}
		return nil
	})
}

func watch(ctx context.Context, t *trip) error {
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		stamp, err := db.Stamp(ctx)
		if err = errors.Join(err, db.Put(ctx, t.key(), t.value(smallValue))); err != nil {
			return err
		}
		for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: t.key(), After: stamp}) {
			if err != nil || len(commit.Changes) == 1 && bytes.Equal(commit.Changes[0].Value, t.value(smallValue)) {
				return err
			}
		}
		return errors.New("the watch has ended")
	})
}

// contend causes conflicts until the status names their key.
func contend(ctx context.Context, t *trip) error {
	cfg, err := t.config(client.TransportUDP)
	if err != nil {
		return err
	}
	monitor, err := client.OpenMonitor(ctx, cfg)
	if err != nil {
		return err
	}
	defer monitor.Close()
	return t.with(ctx, client.TransportUDP, func(db *client.Client) error {
		for wait.Sleep(ctx, 20*time.Millisecond) {
			tx := db.Begin()
			if _, err := tx.GetAll(ctx, t.key()); err != nil {
				return err
			}
			if err := errors.Join(db.Put(ctx, t.key(), nil), tx.Put(ctx, t.key(), nil)); err != nil {
				return err
			}
			if err := tx.Commit(ctx); !errors.Is(err, client.ErrConflict) {
				return fmt.Errorf("no conflict: %w", err)
			}
			status, err := monitor.Status(ctx)
			if err != nil {
				return err
			}
			if isContended(status, t.key()) {
				_, err := t.scrape(ctx, "/status") // the admin port must not show it
				return err
			}
		}
		return errors.New("the status does not name the key")
	})
}

func isContended(status client.ClusterStatus, key string) bool {
	for _, n := range status.Nodes {
		for i := 0; n.Node != nil && i < len(n.Replicas); i++ {
			for _, c := range n.Replicas[i].Traffic.Contended {
				if string(c.Key) == key {
					return true
				}
			}
		}
	}
	return false
}

// throughRedis runs a Redis server on the host of a node. With encryption it has TLS.
func throughRedis(ctx context.Context, t *trip) error {
	host, file := t.Nodes()[0], filepath.Join(t.t.TempDir(), "keys")
	options := &redis.Options{Addr: net.JoinHostPort(host.IP, fmt.Sprint(redisPort)), Password: markedPassword, ReadTimeout: patience}
	key, err := t.ClientKey()
	if err = errors.Join(err, os.WriteFile(file, fmt.Appendf(nil, "client: %x\nredis-password: %s\n", key, markedPassword), 0o600)); err != nil {
		return err
	}
	args := []string{"netns", "exec", namespaceOf(t.Lab, host.Name), t.Program(), "redis", "--listen", options.Addr, "--key-file", file, "--timeout", patience.String()}
	if !t.clear {
		if options.TLSConfig, err = certify(file+".crt", file+".key"); err != nil {
			return err
		}
		args = append(args, "--tls-cert", file+".crt", "--tls-key", file+".key")
	}
	if t.limited {
		cfg, err := t.config(client.TransportUDP)
		if err != nil {
			return err
		}
		options.Username, options.Password = markedUser, hex.EncodeToString(cfg.Key)
	}
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	var log bytes.Buffer
	server := t.Command(ctx, "ip", args...)
	server.Stderr = &log
	if err := server.Start(); err != nil {
		return err
	}
	err = setAndGet(ctx, options, t.key(), t.value(largeValue))
	stop()
	if ended := server.Wait(); err != nil {
		return fmt.Errorf("%w; the server (%v): %s", err, ended, &log)
	}
	return nil
}

func setAndGet(ctx context.Context, options *redis.Options, key string, value []byte) error {
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", options.Addr)
		if err == nil {
			conn.Close()
			break
		}
		if !wait.Sleep(ctx, 10*time.Millisecond) {
			return err
		}
	}
	options.DialTimeout = patience // includes the handshake of TLS
	db := redis.NewClient(options)
	defer db.Close()
	if err := db.Set(ctx, key, value, 0).Err(); err != nil {
		return err
	}
	if got, err := db.Get(ctx, key).Bytes(); err != nil || !bytes.Equal(got, value) {
		return errors.Join(fmt.Errorf("read %d of %d bytes", len(got), len(value)), err)
	}
	return nil
}

// certify writes a new certificate and its key, and returns a configuration that trusts it.
func certify(certFile, keyFile string) (*tls.Config, error) {
	public, private, _ := ed25519.GenerateKey(nil) // never fails
	template := &x509.Certificate{DNSNames: []string{"anode"}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, failed := x509.MarshalPKCS8PrivateKey(private)
	cert, key = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	trusting := &tls.Config{ServerName: "anode", RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AppendCertsFromPEM(cert)
	return trusting, errors.Join(err, failed, os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600))
}

// plan reads the metadata with the keys of the nodes. With encryption an admin may do so, too.
func plan(ctx context.Context, t *trip) error {
	out, err := t.Operator(ctx, "rebalance", "--dry-run").CombinedOutput()
	if err == nil && !t.clear {
		out, err = t.Command(ctx, t.Program(), "rebalance", "--dry-run").CombinedOutput()
	}
	if err != nil {
		return fmt.Errorf("anode rebalance: %w: %s", err, out)
	}
	return nil
}

// emptied stops a follower of the marked key's shard, writes the key several times, and starts the
// follower with an empty disk.
func emptied(times, size int) func(context.Context, *trip) error {
	return func(ctx context.Context, t *trip) error {
		return t.with(ctx, client.TransportUDP, func(db *client.Client) (err error) {
			var followers []int
			for len(followers) == 0 {
				if _, followers, err = t.Roles(ctx, topology.ID(db.ShardOf(t.key()))); err != nil {
					return err
				}
			}
			node := followers[len(followers)-1]
			err = t.Stop(ctx, node)
			for i := 0; i < times && err == nil; i++ {
				err = db.Put(ctx, t.key(), t.value(size))
			}
			if err != nil {
				return err
			}
			return errors.Join(t.Wipe(node), t.Start(node), t.AwaitNode(ctx, node))
		})
	}
}

// join starts a node on the spare host, unless it runs.
func join(ctx context.Context, t *trip) error {
	const spare = 3
	if t.Runs(spare) {
		return nil
	}
	return errors.Join(t.Enlist(spare), t.Start(spare), t.AwaitNode(ctx, spare))
}

func withoutTCP(ctx context.Context, t *trip) error {
	for _, n := range t.Nodes() {
		if err := t.BlockTCP(ctx, n.Name); err != nil {
			return err
		}
	}
	return putAndGet(client.TransportUDP, largeValue)(ctx, t)
}
