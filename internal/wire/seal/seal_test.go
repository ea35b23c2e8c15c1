package seal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// Other versions must derive the same keys and frames. The answers come from a second
// implementation, in Python. A change of one of them is a change of the protocol.
func TestKnownAnswers(t *testing.T) {
	check := func(name string, got []byte, want string) {
		t.Helper()
		if hex.EncodeToString(got) != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%s is %x, want %s", name, got, want)
		}
	}
	of := func(k wire.Key) []byte { return new(k.Bytes())[:] }
	const ticket, cell = "0700000000000000261a675544332211", "469d167e5e4eac35e4d834a8c9f9dbe5"
	check("the login", alice.Append(nil), ticket+
		"67e774fe180ffd54b9c143ab1e1969e8b73182924441493bf04766a95238a95a 13e5cd19a611f7a0706dd5b76cef4c1c"+cell)
	check("the note master", of(ports.NoteMaster()), "957b3c7ed40a1245ff2ff3828cfde083")
	for _, keys := range []*Keys{ports, ForClient(alice)} {
		cellKey, hashKey := keys.ProposalKeys(alice.Ticket)
		check("the cell key", of(cellKey), cell)
		check("the hash key", of(hashKey), "3d1e96651a476e76bec72cec5f84f922")
	}
	id, psk := Identity(key(9).Bytes())
	check("the ID", must(hex.DecodeString(id.String())), "e4fee434755a4831")
	check("the pre-shared key", psk[:], "0f4de62b60b05f0f7443d258b6a1c32bd727225d4869ae4a32964b28f23f65be")
	check("the tunnel key", of(TunnelKey(psk)), "f6efa43277fb9eb62fd8019f39c05a96")

	// The tag, or else the MAC, covers the rest of the frame.
	for _, c := range []struct {
		kind      wire.Kind
		keys      *Keys
		macAndEnd string
	}{
		{wire.KindBootstrap, base, "0000000000000000 5000019c72 7f3153c16c4c713da8cd773fc48224d2"},
		{wire.KindAccept, ports, "521398a0c5e3259f 457ea2fc8e 3ab08c31e8d46f3c6cee44dccd548362"},
		{wire.KindRead, ports, "0000000000000000 21b54f2a5e d4e20fcc871f398abd0db3b63aeb43ae"},
		{wire.KindReadReply, ports, "0000000000000000 93e9cc990d fbf732b678309397732f56cb08cf2eb8"},
		{wire.KindPropose, ports, "4da6de23b4738871 21b54f2a5e cff9890211064783f1fa128305902a2a"},
		{wire.KindNoted, ports, "a4b634c2a883ecc8 68656c6c6f" + ticket},
	} {
		raw := encrypt(NewCipher(c.keys, strings.NewReader("0123456789ab")), frame(c.kind, 5))
		check(c.kind.String(), append(raw[offMAC:wire.HeaderSize], raw[len(raw)-21:]...), c.macAndEnd)
	}
}

func TestALoginIsParsedAsItWasWritten(t *testing.T) {
	b := alice.Append(nil)
	if got, ok := ParseLogin(b); !ok || got != alice {
		t.Errorf("%+v, %v", got, ok)
	}
	for _, bad := range [][]byte{nil, b[1:], append(b, 0), make([]byte, LoginBytes)} {
		if _, ok := ParseLogin(bad); ok {
			t.Errorf("%x is a login", bad)
		}
	}
}

func TestRoundTrips(t *testing.T) {
	for kind := range wire.Kind(128) {
		if !kind.Known() {
			continue
		}
		from, to := ends(kind)
		for _, size := range []int{0, 5, 1300, digestAbove, wire.HashedAbove, 70_000} {
			f := frame(kind, size)
			s := must(from.Sender(&f))
			if bare := kind.FromReplica() && size == 0; bare != (s == nil) {
				t.Fatalf("%v of %d bytes: in clear is %v", kind, size, s == nil)
			} else if bare {
				continue
			}
			raw := s.Append([]byte("earlier"), &f, file.Replica)[len("earlier"):]
			if len(raw) != s.Size(&f) || len(raw) > f.Size()+wire.MaxEncryptionBytes {
				t.Errorf("%v of %d bytes takes %d, and Size is %d", kind, size, len(raw), s.Size(&f))
			}
			if !signed(kind) && bytes.Contains(raw, []byte("hellohello")) {
				t.Errorf("%v of %d bytes is readable", kind, size)
			}
			got, ok := open(to, raw)
			if ok {
				undoMask(s.note, &got)
			}
			if !ok || !same(got, f) {
				t.Errorf("%v of %d bytes arrives as %+v, %v", kind, size, got.Header, ok)
			}
		}
	}
}

// The leader's kernel clears the flag in its copies, and that of a follower checks only the MAC.
func TestTheCopyOfABroadcastIsValid(t *testing.T) {
	f := frame(wire.KindAccept, wire.HashedAbove-wire.HeaderSize-NodeOverhead)
	f.Flags = wire.FlagBroadcast | wire.FlagSilent
	raw := encrypt(newNode(), f)
	raw[offFlags] &^= byte(wire.FlagBroadcast)
	f.Flags = wire.FlagSilent
	if got, ok := open(newNode(), raw); !ok || !same(got, f) || !file.Replica.Verify(raw) {
		t.Errorf("%+v, %v", got.Header, ok)
	}
}

func TestWhatEachModeSendsInPlaintext(t *testing.T) {
	off := NewCipher(ForNode(file, wire.EncryptionOff).Bootstrapped(bootstrap), nil)
	for _, c := range []struct {
		name   string
		cipher *Cipher
		kind   wire.Kind
		clear  bool
	}{
		{"a process without keys", nil, wire.KindAccept, true},
		{"a node that is off", off, wire.KindAccept, true},
		{"a node, to a client without a login", newNode(), wire.KindReadReply, true},
		{"a client with a login", newClient(alice), wire.KindRead, false},
		{"a client with a login", newClient(alice), wire.KindLogin, true},
	} {
		f := frame(c.kind, 5)
		f.Ticket = wire.Ticket{}
		if s, err := c.cipher.Sender(&f); err != nil || (s == nil) != c.clear {
			t.Errorf("%v of %s: in clear is %v, %v", c.kind, c.name, s == nil, err)
		}
	}
	// While a cluster is switched, a node that is off meets nodes and clients that encrypt.
	if !arrives(newNode(), off, frame(wire.KindAccept, 5)) || !arrives(newClient(alice), off, frame(wire.KindRead, 5)) ||
		!arrives(off, newClient(alice), frame(wire.KindReadReply, 5)) {
		t.Error("a node that is off does not serve those that encrypt")
	}
}

func TestNothingIsEncryptedWithoutASalt(t *testing.T) {
	if s, err := NewCipher(ports, strings.NewReader("short")).Sender(new(frame(wire.KindAccept, 5))); s != nil || err == nil {
		t.Errorf("%v, %v", s, err)
	}
}

func TestStoredFramesStayAsTheyAre(t *testing.T) {
	other := NewCipher(ForNode(wire.Keys{Replica: key(3), Client: key(4)}, wire.EncryptionOn).Bootstrapped(bootstrap), nil)
	for _, kind := range []wire.Kind{wire.KindAccept, wire.KindPropose} {
		from, to := ends(kind)
		f := frame(kind, 50)
		raw := encrypt(from, f)
		before := bytes.Clone(raw)
		var memory []byte
		if got, err := to.OpenStored(parse(raw), &memory); err != nil || !same(got, f) {
			t.Errorf("%v: %+v, %v", kind, got, err)
		}
		for _, c := range []*Cipher{other, nil} {
			if _, err := c.OpenStored(parse(raw), &memory); !errors.Is(err, ErrKey) {
				t.Errorf("%v without its key: %v", kind, err)
			}
		}
		if !bytes.Equal(raw, before) {
			t.Errorf("the stored %v has changed", kind)
		}
	}
}

// FuzzOpen checks that nothing decrypts except what was sent, and that no input spoils a Cipher.
func FuzzOpen(f *testing.F) {
	// With two replica keys, a frame of a node is tried under both.
	changing := ForNode(wire.Keys{Replica: key(3), Client: key(4), AcceptOnly: wire.AcceptOnlyKeys{Replica: file.Replica, Client: file.Client}},
		wire.EncryptionOn).Bootstrapped(bootstrap)
	sent := map[wire.Kind][]byte{}
	for _, kind := range forms {
		sent[kind] = encrypt(NewCipher(ports, strings.NewReader("0123456789ab")), frame(kind, 20))
		f.Add(sent[kind])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if answer, ok := Unreadable(data); ok && answer.Size() >= len(data) {
			t.Errorf("%d bytes answer %d", answer.Size(), len(data))
		}
		stored, _, _, err := wire.Parse(data)
		if err != nil {
			return
		}
		for _, c := range []*Cipher{NewCipher(changing, nil), newClient(alice)} {
			got, ok := open(c, data)
			if got.Flags &^= wire.FlagBroadcast; ok && !same(got, frame(got.Kind, 20)) {
				t.Errorf("nobody has sent %+v", got)
			}
			if _, err := c.OpenStored(stored, new([]byte)); stored.Flags&wire.FlagEncrypted != 0 && ok != (err == nil) {
				t.Errorf("Open returns %v, and OpenStored %v", ok, err)
			}
			if raw := sent[stored.Kind]; raw != nil && (c.keys == changing || !stored.Kind.FromReplica()) {
				if _, ok := open(c, raw); !ok {
					t.Errorf("a valid %v is refused afterwards", stored.Kind)
				}
			}
		}
	})
}
