package engine_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand"
	"reflect"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// liar generates well-formed frames with false content. It changes recorded frames, controlled by
// the bytes of a fuzzer or by random bytes.
type liar struct {
	b      []byte
	bodies map[wire.Kind][][]byte
	kinds  []wire.Kind
}

// newLiar records the bodies of a shard's frames.
func newLiar(tb testing.TB) *liar {
	l := &liar{bodies: map[wire.Kind][][]byte{}}
	for k := range 256 {
		if wire.Kind(k).Known() {
			l.kinds = append(l.kinds, wire.Kind(k))
		}
	}
	g := newShard(tb, wire.Keys{})
	g.tap = func(_ *member, d transport.Datagram) {
		transport.Each(d.Data, g.keys, func(f wire.Frame) {
			l.bodies[f.Kind] = append(l.bodies[f.Kind], slices.Clone(f.Body))
		})
	}
	g.put(1, "k", "v")
	g.members[0] = g.boot(0, g.members[0].disk, replica.UserSpace{}) // the leader has lost its memory
	g.put(2, "k", "w")
	g.tap = nil
	return l
}

// on returns a liar with the same recorded bodies and other input bytes.
func (l *liar) on(b []byte) *liar { return &liar{b: b, bodies: l.bodies, kinds: l.kinds} }

// n returns a number below k. After the end of the input it returns 0.
func (l *liar) n(k int) int {
	if len(l.b) == 0 {
		return 0
	}
	b := l.b[0]
	l.b = l.b[1:]
	return int(b) % k
}

// number changes a number, mostly by a little.
func (l *liar) number(old uint64) uint64 {
	switch l.n(12) {
	case 0:
		return 0
	case 1, 2:
		return old + 1
	case 3:
		return old - 1
	case 4:
		return old + uint64(l.n(256))
	case 5:
		return math.MaxUint64 - uint64(l.n(4))
	case 6:
		return math.MaxInt64 - uint64(l.n(4))
	case 7:
		return 1<<32 - uint64(l.n(4))
	case 8:
		return uint64(l.n(256)) << (8 * l.n(8))
	}
	return old
}

// change changes the parts of a body.
func (l *liar) change(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() && l.n(2) == 0 {
				l.change(v.Field(i))
			}
		}
	case reflect.Bool:
		v.SetBool(l.n(2) == 0)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(l.number(v.Uint()))
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(int64(l.number(uint64(v.Int()))))
	case reflect.Slice:
		l.changeSlice(v)
	}
}

func (l *liar) changeSlice(v reflect.Value) {
	n := v.Len()
	switch draw := l.n(8); {
	case draw == 0:
		v.Set(reflect.MakeSlice(v.Type(), l.n(5), 8))
	case draw == 1 && n > 0:
		v.Set(v.Slice(0, l.n(n)))
	case draw == 2 && n > 0:
		v.Set(reflect.Append(v.Slice(0, n), v.Index(l.n(n))))
	}
	if n := v.Len(); n > 0 {
		l.change(v.Index(l.n(n)))
	}
}

// body returns a body for a kind: a changed recorded one, or arbitrary bytes.
func (l *liar) body(k wire.Kind) []byte {
	if l.n(8) == 0 {
		n := l.n(64)
		b := l.b[:min(len(l.b), n)]
		l.b = l.b[len(b):]
		return b
	}
	body := []byte{0x90} // an array without elements is a body whose fields are all zero
	if heard := l.bodies[k]; len(heard) > 0 {
		body = heard[l.n(len(heard))]
	}
	v, err := wire.DecodeBody(k, body)
	if err != nil {
		return body // of a kind that has none
	}
	l.change(reflect.ValueOf(v).Elem())
	if body = wire.AppendValue(nil, v); len(body) > wire.MaxBody {
		body = body[:wire.MaxBody]
	}
	return body
}

// frame returns a plausible frame, whose numbers are close to those of the member.
func (l *liar) frame(to *member) (from wire.Addr, f wire.Frame) {
	s := to.engine.State()
	f.Kind = l.kinds[l.n(len(l.kinds))]
	f.Cluster, f.Shard, f.Sender, from = theCluster, theShard, wire.ClientSender, clientAddr
	f.View, f.Op, f.Chosen = wire.View(l.number(uint64(s.Promised))), wire.Op(l.number(uint64(s.Last))), wire.Op(l.number(uint64(s.Chosen)))
	if f.Kind < wire.KindTopology {
		f.Sender = wire.ReplicaID(l.n(members))
		from = addrOf(int(f.Sender))
		f.Incarnation = wire.Incarnation(l.number(1))
	}
	f.Body = l.body(f.Kind)
	return from, f
}

// lies sends false frames to a shard without keys. The shard may stop to serve, because it accepts
// them, but it must not panic.
func lies(tb testing.TB, l *liar) {
	g := newShard(tb, wire.Keys{})
	g.put(1, "k", "v")
	var last wire.Frame
	defer func() {
		if r := recover(); r != nil {
			tb.Fatalf("panic: %v\nthe last frame: %+v\n%s", r, last, debug.Stack())
		}
	}()
	for len(l.b) > 0 {
		to := g.members[l.n(members)]
		from, f := l.frame(to)
		last = f
		g.step(to, g.datagram(from, f, wire.Key{}))
		switch l.n(16) {
		case 0:
			g.run(300 * wire.Millisecond) // an election passes
		case 1:
			r := l.n(members)
			g.members[r] = g.boot(wire.ReplicaID(r), g.members[r].disk, replica.UserSpace{})
		case 2, 3, 4:
			g.run(20 * wire.Millisecond)
		}
	}
	g.run(500 * wire.Millisecond)
}

// A shard without keys accepts false frames, and does not panic.
func TestLiesBreakNoReplica(t *testing.T) {
	l := newLiar(t)
	for seed := range 40 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := make([]byte, 1500)
			rand.New(rand.NewSource(int64(seed))).Read(b)
			lies(t, l.on(b))
		})
	}
}

// The liar has recorded every kind of message between replicas that has a body.
func TestLiarHasHeardTheProtocol(t *testing.T) {
	l := newLiar(t)
	for _, k := range []wire.Kind{
		wire.KindAccept, wire.KindHeartbeat, wire.KindEcho, wire.KindAsk, wire.KindAnswer, wire.KindSuspect,
		wire.KindViewChange, wire.KindNewView, wire.KindFetch, wire.KindEntries, wire.KindRecover, wire.KindRecoverReply,
	} {
		if len(l.bodies[k]) == 0 {
			t.Errorf("no %v was heard", k)
		}
	}
}

// FuzzStep sends arbitrary bytes and valid frames with a wrong key to a replica. With keys they
// change nothing. Without keys they cause no panic.
func FuzzStep(f *testing.F) {
	l := newLiar(f)
	f.Add([]byte(nil))
	f.Add(binary.LittleEndian.AppendUint32(nil, wire.Magic))
	for _, k := range l.kinds {
		frame := wire.Frame{Header: wire.Header{Kind: k, Cluster: theCluster, Op: 3, Incarnation: 1}}
		if heard := l.bodies[k]; len(heard) > 0 {
			frame.Body = heard[0]
		}
		b, err := frame.Append(nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	for seed := range int64(20) {
		b := make([]byte, 200)
		rand.New(rand.NewSource(seed)).Read(b)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = b[:min(len(b), 1500)] // what a datagram holds; a longer lie is only a slower one
		strangers(t, b, l.on(b))
		open := newShard(t, wire.Keys{})
		open.put(1, "k", "v")
		for r, m := range open.members {
			open.step(m, transport.Datagram{Addr: addrOf((r + 1) % members), Data: slices.Clone(b)})
		}
		open.run(20 * wire.Millisecond)
		lies(t, l.on(b[:min(len(b), 400)]))
	})
}

// strangers sends frames with a wrong key to a member that has keys.
func strangers(t *testing.T, b []byte, l *liar) {
	g := newShard(t, bothKeys)
	g.put(1, "k", "v")
	at := g.members[0]
	before := at.picture()
	for i, d := range []transport.Datagram{
		{Addr: clientAddr, Data: slices.Clone(b)},
		{Addr: addrOf(1), Data: slices.Clone(b)},
		g.sealedWrongly(l.frame(at)),
	} {
		n := at.rejected()
		g.step(at, d)
		if at.picture() != before {
			t.Fatalf("datagram %d: %+v has become %+v", i, before, at.picture())
		}
		if at.rejected() != n+1 {
			t.Fatalf("datagram %d was refused %d times", i, at.rejected()-n)
		}
	}
}

// sealedWrongly signs a frame with the wrong one of the two keys, such as a replica's frame with
// the client key.
func (g *shard) sealedWrongly(from wire.Addr, f wire.Frame) transport.Datagram {
	if f.Kind.FromReplica() {
		return g.datagram(from, f, bothKeys.Client)
	}
	return g.datagram(from, f, bothKeys.Replica)
}

// No leader makes an entry that is no batch. A replica that has to apply one says so.
func TestAnEntryThatCannotBeDecodedIsReported(t *testing.T) {
	if wrong := applyGarbage(t); wrong != "" {
		t.Error(wrong)
	}
}

func applyGarbage(t *testing.T) string {
	g := newShard(t, wire.Keys{})
	g.put(1, "k", "v")
	leader, follower := g.members[0], g.members[1]
	s := leader.engine.State()
	accept := wire.Frame{Header: wire.Header{Kind: wire.KindAccept, View: s.Promised, Op: s.Last + 1, Chosen: s.Last + 1, Incarnation: s.Incarnation}, Body: []byte("garbage")}
	var reported uint64
	follower.engine.OnAlarm(func(total uint64) { reported += total })
	follower.engine.Step(g.instant(), addrOf(0), "", accept)
	follower.engine.Ready(g.instant())
	if got := follower.engine.Transactions().Alarms; got != 1 || reported != 1 || follower.engine.State().Applied != accept.Op {
		return fmt.Sprintf("%d alarms, %d reported, after op %d", got, reported, follower.engine.State().Applied)
	}
	return ""
}
