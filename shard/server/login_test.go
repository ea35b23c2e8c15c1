package server_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
)

// inVain is how long a test waits for what must not happen.
const inVain = 250 * time.Millisecond

var (
	billingKey   = [wire.KeySize]byte{7}
	newClientKey = [wire.KeySize]byte{8}
	newKeys      = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{9}), Client: wire.NewKey(newClientKey)}
)

// secured is a cluster, usually of one node, whose mode and keys change.
type secured struct {
	*elastic
	mode wire.Encryption
}

func startSecured(t *testing.T, mode wire.Encryption) *secured {
	s := &secured{elastic: newElastic(t, 1, 1, server.Sync), mode: mode}
	s.adapt = func(cfg *server.Config) { cfg.Encryption = s.mode }
	s.run("n0")
	s.awaitLevel()
	return s
}

func (s *secured) restart(mode wire.Encryption, keys wire.Keys) {
	s.stop("n0")
	s.mode, s.keys = mode, keys
	s.run("n0")
}

func (s *secured) must(err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatal(err)
	}
}

func (s *secured) as(key [wire.KeySize]byte) client.Config {
	return client.Config{Servers: s.servers(), Key: key[:], CloseWait: time.Millisecond}
}

func (s *secured) connect(cfg client.Config) *client.Client {
	s.tb.Helper()
	db, err := client.Open(within(s.tb, patience), cfg)
	s.must(err)
	s.tb.Cleanup(func() { db.Close() })
	return db
}

func (s *secured) monitor(key [wire.KeySize]byte) *client.Monitor {
	s.tb.Helper()
	m, err := client.OpenMonitor(within(s.tb, patience), s.as(key))
	s.must(err)
	s.tb.Cleanup(func() { m.Close() })
	return m
}

func userRecord(key [wire.KeySize]byte, r perm.Permissions) perm.Record {
	c := login.NewCredential(key)
	return c.Record(fmt.Sprint("user", key[0]), r)
}

func billing() perm.Record { return userRecord(billingKey, perm.Permissions{Write: []string{"bill/"}}) }

func (s *secured) store(records ...perm.Record) {
	s.tb.Helper()
	s.must(users.Write(within(s.tb, patience), s.connect(s.as(clientKey)), records...))
}

// tap is the connection of a client. It counts the requests for replicas.
type tap struct {
	transport.Conn
	dropLogins       bool
	clear, encrypted atomic.Int64
	login            atomic.Pointer[[]byte] // the last one
}

func (s *secured) tapped(key [wire.KeySize]byte) (client.Config, *tap) {
	cfg, c := s.as(key), &tap{Conn: newSocket(s.tb, wire.Keys{}).conn}
	cfg.Conn = c
	return cfg, c
}

func (c *tap) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		switch f, _, _, _ := wire.Parse(d.Data); {
		case f.Kind == wire.KindLogin && c.dropLogins:
			return nil
		case f.Kind == wire.KindLogin:
			c.login.Store(new(slices.Clone(d.Data)))
		case f.Kind == wire.KindTopology:
		case f.Flags&wire.FlagEncrypted != 0:
			c.encrypted.Add(1)
		default:
			c.clear.Add(1)
		}
	}
	return c.Conn.Send(batch)
}

// exchange sends a datagram to the base port, and returns the first frame that comes back.
func (s *secured) exchange(from *socket, datagram []byte) wire.Frame {
	s.must(from.conn.Send([]transport.Datagram{{Addr: netip.MustParseAddrPort(s.address("n0")), Data: datagram}}))
	in := make([]transport.Datagram, 1)
	_, err := from.conn.Recv(in, patience)
	s.must(err)
	f, _, _, err := wire.Parse(slices.Clone(in[0].Data))
	s.must(err)
	return f
}

// relay returns an address at which one client reaches the base port. change sees each answer. If
// it returns true, the answer gets a new MAC under the client key.
func (s *secured) relay(change func(answer *wire.Frame) bool) (address string) {
	base := netip.MustParseAddrPort(s.address("n0"))
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(base.Addr(), 0)))
	s.must(err)
	var running sync.WaitGroup
	s.tb.Cleanup(func() { conn.Close(); running.Wait() })
	running.Go(func() {
		var asker wire.Addr
		for buffer := make([]byte, 1<<16); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			data, to := buffer[:n], asker
			if from != base {
				asker, to = from, base
			} else if f, _, _, _ := wire.Parse(data); change(&f) {
				data = append(f.AppendHeader(nil), f.Body...)
				bothKeys.Client.Seal(data)
			}
			_, _ = conn.WriteToUDPAddrPort(data, to) // the question is retransmitted
		}
	})
	return conn.LocalAddr().String()
}

// until repeats a step until it returns "", or the context ends.
func until(ctx context.Context, step func() (why string)) string {
	for {
		if why := step(); why == "" || !wait.Sleep(ctx, 5*time.Millisecond) {
			return why
		}
	}
}

func complaint(err error) string {
	if err != nil {
		return err.Error()
	}
	return ""
}

// A loginScenario returns what is wrong. soon returns the context for something that must happen.
type loginScenario func(t *testing.T, soon func() context.Context) (why string)

// loginScenarios has a scenario for each mutant.
var loginScenarios = map[string]loginScenario{
	"lost-login-means-clear": func(t *testing.T, _ func() context.Context) string {
		cfg, tap := startSecured(t, wire.EncryptionOn).tapped(clientKey)
		tap.dropLogins = true
		if db, err := client.Open(within(t, inVain), cfg); err == nil {
			db.Close()
			return "a client whose logins are lost works in clear"
		}
		return ""
	},
	"old-answer-means-clear": func(t *testing.T, _ func() context.Context) string {
		s := startSecured(t, wire.EncryptionOff)
		var recorded atomic.Pointer[wire.Frame]
		cfg := s.as(clientKey)
		cfg.Transport, cfg.Servers = client.TransportUDP, []string{s.relay(func(f *wire.Frame) bool {
			if f.Kind == wire.KindTopologyReply && f.Op != 0 {
				recorded.CompareAndSwap(nil, &wire.Frame{Header: f.Header, Body: slices.Clone(f.Body)})
			}
			return false
		})}
		s.connect(cfg).Close()
		s.restart(wire.EncryptionOn, s.keys)
		cfg.Servers = []string{s.relay(func(f *wire.Frame) bool { *f = *recorded.Load(); return true })}
		if db, err := client.Open(within(t, inVain), cfg); err == nil {
			db.Close()
			return "an answer from before the switch makes a client work in clear"
		}
		return ""
	},
	"client-returns-to-clear": func(t *testing.T, soon func() context.Context) string {
		s := startSecured(t, wire.EncryptionOn)
		cfg, tap := s.tapped(clientKey)
		db := s.connect(cfg)
		s.restart(wire.EncryptionOff, s.keys)
		if err := errors.Join(db.Ping(soon()), db.Put(soon(), "k", nil)); err != nil || tap.clear.Load() > 0 {
			return fmt.Sprintf("%d requests in clear after a login: %v", tap.clear.Load(), err)
		}
		return ""
	},
	"challenge-sets-the-mode": func(t *testing.T, _ func() context.Context) string {
		s := startSecured(t, wire.EncryptionRequired)
		via := s.relay(func(f *wire.Frame) bool {
			login.SetMode(&f.Header, wire.EncryptionOff)
			return f.Kind == wire.KindChallenge
		})
		state, err := remote.Cluster{Servers: []string{via}, Keys: s.keys}.Read(within(t, patience))
		if s.must(err); state.Encryption != s.mode {
			return fmt.Sprintf("a node that joins would take the mode %v", state.Encryption)
		}
		return ""
	},
	"layout-without-ticket": func(t *testing.T, soon func() context.Context) string {
		s := startSecured(t, wire.EncryptionOn)
		var inPlaintext atomic.Bool
		cfg := s.as(clientKey)
		cfg.Transport, cfg.Servers = client.TransportUDP, []string{s.relay(func(f *wire.Frame) bool {
			if f.Kind == wire.KindTopologyReply && f.Flags&wire.FlagEncrypted == 0 {
				inPlaintext.Store(true)
			}
			return false
		})}
		db, err := client.Open(soon(), cfg)
		if err == nil {
			db.Close()
		}
		if inPlaintext.Load() {
			return "the answer to an encrypted question travels in clear"
		}
		return complaint(err)
	},
	"open-client-stays-clear": switchUnderAClient,
	"old-key-buys-new-ticket": func(t *testing.T, soon func() context.Context) string {
		s, both := startSecured(t, wire.EncryptionRequired), newKeys
		both.AcceptOnly.Client = bothKeys.Client
		old := s.connect(s.as(clientKey))
		s.restart(s.mode, both)
		s.must(old.Put(within(t, patience), "k", nil)) // it logs in again, because the replica key is new
		s.restart(s.mode, newKeys)
		s.must(s.connect(s.as(newClientKey)).Put(soon(), "k", nil))
		if old.Put(within(t, inVain), "k", nil) == nil {
			return "the holder of the old key still writes"
		}
		return ""
	},
	"new-keys-stop-clients":    changeKeysUnderClients,
	"revoked-ticket-is-served": revokeUnderAClient,
	"required-shows-layout": func(t *testing.T, _ func() context.Context) string {
		s, from := startSecured(t, wire.EncryptionRequired), newSocket(t, wire.Keys{})
		ask := func(kind wire.Kind, bootstrap uint64) wire.Frame {
			f := wire.Frame{Header: wire.Header{Kind: kind, Op: wire.Op(bootstrap), Chosen: from.proof}}
			raw := f.AppendHeader(nil)
			bothKeys.Client.Seal(raw)
			return s.exchange(from, raw)
		}
		from.proof = ask(wire.KindTopology, 0).Chosen
		var r txn.TopologyReply
		s.must(txn.TopologyReplyBody.Decode(ask(wire.KindTopology, 0).Body, &r))
		if err := r.Topology.Validate(); !strings.Contains(complaint(err), "THIS CLIENT IS TOO OLD: rebuild") {
			return fmt.Sprintf("an older client gets %+v: %v", r.Topology, err)
		}
		for _, kind := range []wire.Kind{wire.KindTopology, wire.KindStatus, wire.KindMetadata} {
			if f := ask(kind, s.nodes["n0"].Bootstrap()); len(f.Body) > 0 || f.Op != 0 {
				return fmt.Sprintf("%v in clear brings %+v", kind, f)
			}
		}
		return ""
	},
	"login-needs-no-proof": func(t *testing.T, _ func() context.Context) string {
		s := startSecured(t, wire.EncryptionOn)
		cfg, tap := s.tapped(clientKey)
		s.connect(cfg)
		if f := s.exchange(newSocket(t, wire.Keys{}), *tap.login.Load()); f.Kind != wire.KindUnreadable || len(f.Body) > 0 {
			return fmt.Sprintf("a recorded login brings another address a %v", f.Kind)
		}
		return ""
	},
	"status-shows-all-keys": contendForKeys,
	"any-user-changes-nodes": func(t *testing.T, soon func() context.Context) string {
		s := startSecured(t, wire.EncryptionRequired)
		s.store(billing(), userRecord(newClientKey, perm.All))
		as := func(key [wire.KeySize]byte) remote.Cluster {
			return remote.Cluster{Servers: s.servers(), Keys: wire.Keys{Client: wire.NewKey(key)}}
		}
		d := s.entries()
		d.AddPlan(metadata.Plan{Counter: d.Plan.Counter + 1, ID: 1, Members: [][]string{{"n0"}}})
		if _, err := as(billingKey).Publish(soon(), &d); !strings.Contains(complaint(err), "admin") || s.entries().Plan.Counter == d.Plan.Counter {
			return fmt.Sprintf("a user who is no admin publishes a plan: %v", err)
		}
		state, err := as(newClientKey).Publish(soon(), &d)
		if err != nil || state.Metadata.Plan.Counter != d.Plan.Counter || state.Encryption != s.mode ||
			!strings.Contains(s.log.text(), `command="change of nodes" user=user8`) || !strings.Contains(s.log.text(), "plan=[[n0]] drained=[] removed=[]") {
			return fmt.Sprintf("an admin publishes a plan: %+v, %v", state, err)
		}
		_, err = as(clientKey).Read(soon())
		return complaint(err)
	},
	"records-stay-with-shards": func(t *testing.T, soon func() context.Context) string {
		s := startSecured(t, wire.EncryptionRequired)
		records := []perm.Record{billing()}
		for i := range byte(12) { // several pages
			records = append(records, userRecord([wire.KeySize]byte{100 + i}, perm.Permissions{Read: []string{strings.Repeat("p", 900)}}))
		}
		s.store(records...)
		s.run("n1")
		last := slices.MaxFunc(records[1:], func(a, b perm.Record) int { return strings.Compare(a.ID.String(), b.ID.String()) })
		keys := [][wire.KeySize]byte{billingKey, {100 + byte(slices.IndexFunc(records[1:], func(r perm.Record) bool { return r.ID == last.ID }))}}
		for i, how := range []client.Transport{client.TransportTCP, client.TransportUDP} {
			db, err := client.Open(soon(), client.Config{Servers: []string{s.address("n1")}, Key: keys[i][:], Transport: how})
			if err != nil {
				return fmt.Sprintf("a node without replicas, by %s: %v", how, err)
			}
			db.Close()
		}
		return ""
	},
}

// An open client and a monitor follow the switch to required, and work on if the cluster goes back.
func switchUnderAClient(t *testing.T, soon func() context.Context) string {
	s := startSecured(t, wire.EncryptionOff)
	cfg, tap := s.tapped(clientKey)
	db, m := s.connect(cfg), s.monitor(clientKey)
	if s.must(db.Put(soon(), "k", nil)); tap.login.Load() != nil || tap.encrypted.Load() > 0 {
		return "a client logs in although encryption is off"
	}
	s.restart(wire.EncryptionOn, s.keys)
	if why := until(soon(), func() string {
		if s.must(db.Put(within(t, patience), "k", nil)); tap.encrypted.Load() == 0 {
			return "the client stays in clear"
		}
		return ""
	}); why != "" {
		return why
	}
	before := tap.clear.Load()
	for _, mode := range []wire.Encryption{wire.EncryptionRequired, wire.EncryptionOff} {
		s.restart(mode, s.keys)
		if err := db.Put(soon(), "k", nil); err != nil || tap.clear.Load() != before {
			return fmt.Sprintf("with %v: %d more requests in clear: %v", mode, tap.clear.Load()-before, err)
		}
		if why := reports(soon(), m); why != "" {
			return why
		}
	}
	return ""
}

func reports(ctx context.Context, m *client.Monitor) string {
	return until(ctx, func() string {
		got, err := m.Status(ctx)
		if err == nil {
			err = got.Nodes[0].Err
		}
		return complaint(err)
	})
}

// Both keys of the key file change while transactions are open.
func changeKeysUnderClients(t *testing.T, soon func() context.Context) string {
	s := startSecured(t, wire.EncryptionRequired)
	s.store(billing())
	withAlso, byTCP := s.as(clientKey), s.as(billingKey)
	withAlso.AlsoKey, byTCP.Transport = newClientKey[:], client.TransportTCP
	var open []*client.Txn
	for i, cfg := range []client.Config{withAlso, s.as(billingKey), byTCP} {
		db := s.connect(cfg)
		s.must(db.Put(soon(), "bill/", nil))
		open = append(open, db.Begin())
		s.must(open[i].Put(soon(), fmt.Sprint("bill/", i), nil))
	}
	stale, m := s.connect(s.as(clientKey)), s.monitor(billingKey)
	s.restart(s.mode, newKeys)
	for i, tx := range open {
		if err := tx.Commit(soon()); err != nil {
			return fmt.Sprintf("client %d: %v", i, err)
		}
	}
	if why := reports(soon(), m); why != "" {
		return why
	}
	return until(soon(), func() string {
		for _, err := range []error{stale.Put(within(t, inVain), "k", nil), stale.Ping(within(t, inVain/5))} {
			if !errors.Is(err, login.ErrUnknown) {
				return fmt.Sprintf("a client with only the old key: %v", err)
			}
		}
		return ""
	})
}

func revokeUnderAClient(t *testing.T, soon func() context.Context) string {
	s, record := startSecured(t, wire.EncryptionRequired), billing()
	s.store(record)
	db, m := s.connect(s.as(billingKey)), s.monitor(billingKey)
	record.Revoked = true
	s.store(record)
	for name, call := range map[string]func(context.Context) error{
		"ping":   db.Ping,
		"status": func(ctx context.Context) error { _, err := m.Status(ctx); return err },
		"open":   func(ctx context.Context) error { _, err := client.Open(ctx, s.as(billingKey)); return err },
	} {
		ctx := soon()
		if why := until(ctx, func() string {
			if err := call(ctx); !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), record.Name) {
				return fmt.Sprintf("%s with a revoked credential: %v", name, err)
			}
			return ""
		}); why != "" {
			return why
		}
	}
	if log := s.log.text(); !strings.Contains(log, "revoked credential") || !strings.Contains(log, "has logged in") {
		return "the audit log lacks a login"
	}
	return ""
}

func contendForKeys(t *testing.T, soon func() context.Context) string {
	s := startSecured(t, wire.EncryptionOn)
	s.store(billing())
	db, m := s.connect(s.as(clientKey)), s.monitor(billingKey)
	ctx, shown := soon(), map[string]bool{}
	until(ctx, func() string {
		for _, key := range []string{"tax/1", "bill/1"} {
			tx := db.Begin()
			_, _ = tx.Get(ctx, key) // it may not exist
			_ = errors.Join(db.Put(ctx, key, nil), tx.Put(ctx, key, nil), tx.Commit(ctx))
		}
		if got, err := m.Status(ctx); err == nil && got.Nodes[0].Node != nil {
			for _, r := range got.Nodes[0].Replicas {
				for _, c := range r.Traffic.Contended {
					shown[string(c.Key)] = true
				}
			}
		}
		if !shown["bill/1"] && wait.Sleep(ctx, 100*time.Millisecond) {
			return "not yet"
		}
		return ""
	})
	if shown["tax/1"] || !shown["bill/1"] {
		return fmt.Sprintf("the user sees the contended keys %v", shown)
	}
	return ""
}

func TestLogins(t *testing.T) {
	t.Parallel()
	for name, play := range loginScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if why := play(t, func() context.Context { return within(t, patience) }); why != "" {
				t.Error(why)
			}
		})
	}
}

func TestOpenNamesAKeyThatIsNotAccepted(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionRequired)
	for want, key := range map[error][]byte{login.ErrUnknown: billingKey[:], login.ErrNoKey: nil} {
		s.eventually("the error says: "+want.Error(), func() bool {
			_, err := client.Open(within(t, inVain/5), client.Config{Servers: s.servers(), Key: key})
			return errors.Is(err, want) && errors.Is(err, client.ErrUnavailable)
		})
	}
	s.eventually("the audit log has the attempt", func() bool { return strings.Contains(s.log.text(), "unknown credential") })
}

// The user "default" is an admin. But an upgrade alone must not let it change the nodes.
func TestWithoutEncryptionOnlyTheReplicaKeyReadsTheDirectory(t *testing.T) {
	t.Parallel()
	s, from := startSecured(t, wire.EncryptionOff), newSocket(t, wire.Keys{})
	logins := login.NewClient(env.System{}, wire.Keys{Client: bothKeys.Client})
	base, in := netip.MustParseAddrPort(s.address("n0")), make([]transport.Datagram, 1)
	s.restart(wire.EncryptionOn, s.keys)
	var a login.Answer
	for logins.Prompt(from.conn, time.Now(), base, 0); a.Grant == nil; {
		n, err := from.conn.Recv(in, patience)
		if n == 0 {
			t.Fatalf("no login: %v", err)
		}
		a = logins.Read(from.conn, time.Now(), in[0].Data)
	}
	s.restart(wire.EncryptionOff, s.keys)
	f := wire.Frame{Header: wire.Header{Kind: wire.KindMetadata, Chosen: a.Proof}}
	sender, err := a.Grant.Cipher(env.System{}).Sender(&f)
	s.must(err)
	if got := s.exchange(from, sender.Append(nil, &f, wire.Key{})); got.Kind != wire.KindMetadataReply || len(got.Body) > wire.MaxEncryptionBytes {
		t.Errorf("got a %v of %d bytes", got.Kind, len(got.Body))
	}
}

// The successor has the same client key and another replica key, so it cannot read the ticket.
func TestAClientWithALoginNoticesANewBootstrap(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionRequired)
	db := s.connect(s.as(clientKey))
	s.stop("n0")
	s.dir, s.keys.Replica = t.TempDir(), newKeys.Replica
	s.run("n0")
	if err := db.Ping(within(t, patience)); !errors.Is(err, client.ErrRefounded) {
		t.Error(err)
	}
}

func TestTheStatusCountsClientsInPlaintext(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionOff)
	cfg, tap := s.tapped(clientKey)
	tap.dropLogins = true // like an older client
	db := s.connect(cfg)
	s.restart(wire.EncryptionOn, s.keys)
	s.must(errors.Join(db.Put(within(t, patience), "k", nil), s.connect(s.as(clientKey)).Put(within(t, patience), "k", nil)))
	m := s.monitor(clientKey)
	s.eventually("the status counts one client", func() bool {
		time.Sleep(100 * time.Millisecond)
		got, err := m.Status(within(t, patience))
		return err == nil && got.Nodes[0].Node != nil && got.Nodes[0].ClearClients == 1 && len(got.Nodes[0].ClearHosts) == 1
	})
}
