package server_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// With a wrong key or cluster, the client's error names the possible cause, and the server counts
// the frames.
func TestClientsOfAnotherKindFindNoCluster(t *testing.T) {
	t.Parallel()
	closed := startCluster(t, layOut(1, 1, 1), bothKeys)
	open := startCluster(t, layOut(1, 1, 1), wire.Keys{})
	for name, c := range map[string]struct {
		cluster *cluster
		cfg     client.Config
		want    string
		counted transport.Reject
	}{
		"wrong key":     {closed, client.Config{Key: bytes.Repeat([]byte{9}, wire.KeySize)}, "that the key is theirs", transport.RejectMAC},
		"replica key":   {closed, client.Config{Key: replicaKey[:]}, "that the key is theirs", transport.RejectMAC},
		"no key":        {closed, client.Config{}, "that the key is theirs", transport.RejectMAC},
		"needless key":  {open, client.Config{Key: clientKey[:]}, "under another key", transport.RejectNone},
		"wrong cluster": {closed, client.Config{Key: clientKey[:], Cluster: 77}, "not 77", transport.RejectNone},
	} {
		before := c.cluster.nodes["n0"].Discovery().Rejected[admin.Label(c.counted.String())]
		c.cfg.Servers = c.cluster.servers()
		c.cluster.eventually(name+": the error says why, and the frames are counted", func() bool {
			db, err := client.Open(within(t, 300*time.Millisecond), c.cfg)
			if err == nil {
				db.Close()
				t.Fatalf("%s: a client was opened", name)
			}
			after := c.cluster.nodes["n0"].Discovery().Rejected[admin.Label(c.counted.String())]
			return errors.Is(err, client.ErrUnavailable) && strings.Contains(err.Error(), c.want) &&
				(c.counted == transport.RejectNone || after > before)
		})
	}
}

// socket sends and receives raw frames.
type socket struct {
	tb   testing.TB
	conn transport.Conn
	keys wire.Keys
	// proof is what proves the socket's address, see prove.
	proof wire.Op
}

func newSocket(tb testing.TB, keys wire.Keys) *socket {
	conn, err := transport.ListenUDP(netip.MustParseAddrPort("0.0.0.0:0"), transport.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { conn.Close() })
	return &socket{tb: tb, conn: conn, keys: keys}
}

// prove proves the socket's address to all servers of a cluster, by a first request to one of its
// replicas.
func (s *socket) prove(t topology.Topology) {
	s.tb.Helper()
	f := wire.Frame{Header: wire.Header{Kind: wire.KindRead, Cluster: wire.ClusterID(t.Cluster), Sender: wire.ClientSender}}
	in := make([]transport.Datagram, 1)
	for deadline := time.Now().Add(patience); s.proof == 0; {
		if time.Now().After(deadline) {
			s.tb.Fatal("no proof has come")
		}
		s.send(endpoint(s.tb, t, topology.ReplicaRef{}), f, s.keys.Client)
		n, err := s.conn.Recv(in, 200*time.Millisecond)
		if err != nil {
			s.tb.Fatal(err)
		}
		for _, d := range in[:n] {
			transport.Each(d.Data, s.keys, func(f wire.Frame) { s.proof = f.Chosen })
		}
	}
}

func (s *socket) send(to wire.Addr, f wire.Frame, key wire.Key) {
	s.tb.Helper()
	if f.Kind.FromClient() {
		f.Chosen = s.proof
	}
	out := transport.NewOutbox(0)
	if err := errors.Join(out.Put(to, &f, key), out.Flush(s.conn)); err != nil {
		s.tb.Fatal(err)
	}
}

// refusal waits for the next refusal.
func (s *socket) refusal() (r txn.Refusal) {
	s.tb.Helper()
	in := make([]transport.Datagram, 1)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		n, err := s.conn.Recv(in, time.Second)
		if err != nil {
			s.tb.Fatal(err)
		}
		found := false
		for _, d := range in[:n] {
			transport.Each(d.Data, s.keys, func(f wire.Frame) {
				found = f.Kind == wire.KindRefusal && txn.RefusalBody.Decode(f.Body, &r) == nil
			})
		}
		if found {
			return r
		}
	}
	s.tb.Fatal("no refusal has come")
	return r
}

// endpoint returns the address of a replica.
func endpoint(tb testing.TB, t topology.Topology, r topology.ReplicaRef) wire.Addr {
	host, port, ok := t.Endpoint(r)
	if !ok {
		tb.Fatalf("no replica %+v", r)
	}
	return netip.MustParseAddrPort(net.JoinHostPort(host, strconv.Itoa(int(port))))
}

// A request for a key of another shard is refused, and the refusal names the right shard.
func TestKeysOfOtherShardsAreRefused(t *testing.T) {
	top := layOut(3, 4, 3)
	c := startCluster(t, top, bothKeys)
	s := newSocket(t, c.frameKeys())
	s.prove(top)
	at, owner := topology.ID(2), topology.ID(3)
	key := []byte(keyIn(top, owner, "stray"))
	work := txn.Work{Writes: []txn.Write{{Key: key, Value: []byte("v")}}}
	for _, f := range []wire.Frame{
		{Header: wire.Header{Kind: wire.KindRead}, Body: txn.ReadRequestBody.Append(nil, &txn.ReadRequest{Nonce: 5, Keys: [][]byte{key}})},
		{Header: wire.Header{Kind: wire.KindSubmit}, Body: txn.SubmitBody.Append(nil, &txn.Submit{ID: txn.ID{Client: 1, Seq: 1}, Session: 1, Work: work})},
	} {
		f.Cluster, f.Shard, f.Sender = wire.ClusterID(top.Cluster), wire.ShardID(at), wire.ClientSender
		leader := slices.Index(top.Groups[at].Members, c.leader(at))
		s.send(endpoint(t, top, topology.ReplicaRef{Group: at, Replica: uint16(leader)}), f, s.keys.Client)
		r := s.refusal()
		if r.Kind != f.Kind || r.Reason != txn.ReasonWrongShard || topology.ID(r.Shard) != owner {
			t.Errorf("%v: refused with %+v, want it to be said that %v owns the key", f.Kind, r, owner)
		}
		if !strings.Contains(r.Detail, owner.String()) || !strings.Contains(r.Detail, string(key)) {
			t.Errorf("%v: %q does not name the key and its owner", f.Kind, r.Detail)
		}
	}
	if _, err := c.open().Get(within(t, patience), string(key)); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a refused put has left something: %v", err)
	}
}

// A replica accepts only frames of its cluster and shard with a valid MAC. Frames of other replicas
// must also come from their address. All other frames are counted and change nothing.
func TestForgedFramesChangeNothing(t *testing.T) {
	top := layOut(3, 2, 3)
	c := newCalmCluster(t, top)
	c.startAll()
	c.leader(0)
	at := topology.ReplicaRef{Group: 0, Replica: 1}
	node := top.Groups[0].Members[at.Replica]
	c.eventually("a new cluster has raised its feature level", func() bool {
		s := c.status(node, at.Group)
		return s.Level == feature.Newest && s.Chosen == s.Last
	})
	keys := c.frameKeys()
	s := newSocket(t, keys)
	header := wire.Header{Cluster: wire.ClusterID(top.Cluster), View: 1000, Op: 1000, Chosen: 1000, Incarnation: 9}
	for name, forge := range map[string]struct {
		header func(*wire.Header)
		key    wire.Key
		count  func(*replica.Counters) uint64
	}{
		"an Accept under the client's key": {func(h *wire.Header) { h.Kind = wire.KindAccept }, keys.Client, badMAC},
		"a vote under the client's key":    {func(h *wire.Header) { h.Kind = wire.KindViewChange }, keys.Client, badMAC},
		"a vote under no key":              {func(h *wire.Header) { h.Kind = wire.KindViewChange }, wire.Key{}, badMAC},
		"a request under no key":           {func(h *wire.Header) { h.Kind = wire.KindSubmit }, wire.Key{}, badMAC},
		"an Accept from elsewhere": {func(h *wire.Header) { h.Kind = wire.KindAccept }, keys.Replica,
			func(c *replica.Counters) uint64 { return c.WrongSource }},
		"a request to another cluster": {func(h *wire.Header) { h.Kind, h.Cluster = wire.KindSubmit, 99 }, keys.Client,
			func(c *replica.Counters) uint64 { return c.WrongCluster }},
		"a request to a shard that the node lacks": {func(h *wire.Header) { h.Kind, h.Shard = wire.KindSubmit, 9 }, keys.Client,
			func(c *replica.Counters) uint64 { return c.WrongShard }},
		"an answer": {func(h *wire.Header) { h.Kind = wire.KindTxnReply }, keys.Client,
			func(c *replica.Counters) uint64 { return c.NotForServers }},
	} {
		before := c.status(node, at.Group)
		f := wire.Frame{Header: header}
		forge.header(&f.Header)
		s.send(endpoint(t, top, at), f, forge.key)
		var after server.ReplicaState
		c.eventually(name+" is counted", func() bool {
			after = c.status(node, at.Group)
			return forge.count(&after.Counters) == forge.count(&before.Counters)+1
		})
		if after.Promised != before.Promised || after.Last != before.Last || after.Chosen != before.Chosen || !after.Normal() {
			t.Errorf("%s has changed %+v to %+v", name, before.State, after.State)
		}
	}
}

func badMAC(c *replica.Counters) uint64 { return c.BadFrames[transport.RejectMAC] }

func TestWhatIsNoQuestionIsCountedAtTheDoor(t *testing.T) {
	top := layOut(1, 1, 1)
	c := startCluster(t, top, bothKeys)
	base := netip.MustParseAddrPort(c.servers()[0])
	s := newSocket(t, bothKeys)
	s.send(base, wire.Frame{Header: wire.Header{Kind: wire.KindRead}}, bothKeys.Client)
	if err := s.conn.Send([]transport.Datagram{{Addr: base, Data: []byte("GET / HTTP/1.1, and then some more that makes it as long as a frame")}}); err != nil {
		t.Fatal(err)
	}
	c.eventually("both are counted", func() bool {
		d := c.nodes["n0"].Discovery()
		return d.WrongPort == 1 && d.Rejected[admin.Label(transport.RejectMagic.String())] == 1
	})
	c.open()
	if c.nodes["n0"].Discovery().Answered == 0 {
		t.Error("the client's question was not counted")
	}
}

func TestNodeWithoutKeysIsLoud(t *testing.T) {
	for _, keys := range []wire.Keys{{}, bothKeys} {
		c := newCluster(t, layOut(1, 1, 1), keys)
		cfg := c.config("n0")
		var log bytes.Buffer
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		n, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		n.Stop()
		if warned := strings.Contains(log.String(), "level=WARN msg=\"no keys are configured"); warned != keys.Open() {
			t.Errorf("open %v, warned %v:\n%s", keys.Open(), warned, &log)
		}
	}
}
