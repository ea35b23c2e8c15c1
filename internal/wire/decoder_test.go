package wire_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	_ "github.com/anodekv/anode/paxos" // defines the bodies of replicas
	"github.com/anodekv/anode/txn"
)

// FuzzHand compares the codecs without reflection with the library: they accept and reject the same
// bytes, and decode and encode the same values.
func FuzzHand(f *testing.F) {
	for _, kind := range wire.HandKinds() {
		for _, n := range []int{0, 1, 3, 17} {
			v := blank(f, kind)
			example(reflect.ValueOf(v).Elem(), n)
			f.Add(uint8(kind), wire.AppendValue(nil, v))
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		if slices.Contains(wire.HandKinds(), wire.Kind(kind)) {
			alike(t, wire.Kind(kind), b)
		}
	})
}

func alike(t *testing.T, kind wire.Kind, b []byte) {
	t.Helper()
	want, wantErr := wire.DecodeReference(kind, b)
	for _, share := range []bool{false, true} {
		got, err := wire.DecodeHand(kind, bytes.Clone(b), share)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%v %x: %v by hand, %v by the library", kind, b, err, wantErr)
		}
		if err != nil && !reflect.ValueOf(got).Elem().IsZero() {
			t.Fatalf("%v %x: %+v is left of what was refused", kind, b, got)
		}
		if err == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("%v %x: %+v by hand, %+v by the library", kind, b, got, want)
		}
	}
	if wantErr != nil {
		return
	}
	if got, lib := wire.EncodeHand(kind, want), withoutEmptyTail(want); !bytes.Equal(got, lib) {
		t.Fatalf("%v: %x by hand, %x by the library", kind, got, lib)
	}
}

// withoutEmptyTail returns the library's bytes of a body, less the optional last fields that are
// empty.
func withoutEmptyTail(body any) []byte {
	b, v := wire.AppendValue(nil, body), reflect.ValueOf(body).Elem()
	for last := v.NumField() - 1; last >= 0; last-- {
		switch name, f := v.Type().Field(last).Name, v.Field(last); {
		case slices.Contains([]string{
			"ValidateRequest.Interim", "ValidateRequest.After", "ValidateRequest.Until", "ValidateReply.Clock", "TxnReply.Applied",
			"ReadReply.Written", "ReadReply.Clock", "ScanReply.Written", "ScanReply.Clock",
		}, v.Type().Name()+"."+name):
			if !f.IsZero() {
				return b
			}
			b = b[:len(b)-1]
		case slices.Contains([]string{"Credential", "Ownership", "Purpose", "Turn", "Unfinished", "Granted", "Blocked", "Bytes", "Asks", "Saves", "Small", "Uncommitted", "Last", "Restore", "KeysOnly"}, name) && f.IsZero(),
			name == "Cache" && f.Kind() == reflect.Uint8 && f.IsZero(),
			name == "Awaited" && f.IsZero() && v.Type().Name() == "Prepare",
			(name == "Stable" || name == "Written" || name == "Announced") && f.Len() == 0,
			name == "Versions" && (f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0):
			b = b[:len(b)-1]
		case slices.Contains([]string{"Undecidable", "Bind", "Stranded", "Awaits", "Capped", "Backdated", "Spared", "DataBytes", "DiskRoom", "LaterRoom"}, name) && f.IsZero():
			b = b[:len(b)-1]
		case name == "Gate" && f.IsZero():
			b = b[:len(b)-len(wire.AppendValue(nil, f.Addr().Interface()))]
		case (name == "Withdrawal" || name == "Withdraw") && f.IsZero():
			b = b[:len(b)-len(wire.AppendBytes(nil, make([]byte, f.Len())))]
		case (name == "Parts" || name == "Reconfigure" || name == "Denial" || name == "Terms" || name == "Hot" || name == "Equal" || name == "Cache" && f.Kind() == reflect.Slice) && f.Len() == 0:
			b = b[:len(b)-len(wire.AppendBytes(nil, f.Bytes()))]
		default:
			return b
		}
		b = withFields(b, last)
	}
	return b
}

// withFields changes the number of fields that a struct claims to have.
func withFields(b []byte, n int) []byte {
	fields := b[1:]
	if b[0] == 0xdc {
		fields = b[3:]
	}
	if n < 16 {
		return append([]byte{0x90 + byte(n)}, fields...)
	}
	return append([]byte{0xdc, 0, byte(n)}, fields...)
}

// TestSlowHandKnowsTheLibrarysBytes compares the codecs for many inputs that are almost valid.
func TestSlowHandKnowsTheLibrarysBytes(t *testing.T) {
	if kinds := wire.HandKinds(); len(kinds) < 5 {
		t.Fatalf("only %v are written by hand", kinds)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for _, kind := range wire.HandKinds() {
		for range 20_000 {
			v := blank(t, kind)
			scatter(reflect.ValueOf(v).Elem(), rng)
			b := wire.AppendValue(nil, v)
			alike(t, kind, b)
			alike(t, kind, garble(b, rng))
		}
		for _, tail := range hostile {
			alike(t, kind, tail)
			alike(t, kind, append([]byte{0x92, 0x01}, tail...))
		}
	}
}

// TestHandNestsAsDeepAsTheLibrary checks that both codecs apply the same limit to the nesting of
// unknown fields.
func TestHandNestsAsDeepAsTheLibrary(t *testing.T) {
	for _, kind := range wire.HandKinds() {
		body := blank(t, kind)
		b := withFields(wire.AppendValue(nil, body), reflect.TypeOf(body).Elem().NumField()+1)
		for levels := range 40 {
			newer := append(bytes.Clone(b), repeat(0x91, levels)...)
			alike(t, kind, append(newer, 1))
			if _, err := wire.DecodeHand(kind, append(newer, 1), false); (err == nil) != (levels <= 16) {
				t.Errorf("%v with a field of %d levels: %v", kind, levels, err)
			}
		}
	}
}

// scatter fills a value with numbers, strings and lists close to the limits of their encodings.
func scatter(v reflect.Value, rng *rand.Rand) {
	edge := uint64(1)<<rng.IntN(64) + uint64(rng.IntN(3)) - 1
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(edge) * int64(1-2*rng.IntN(2)))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(edge & (1<<v.Type().Bits() - 1))
	case reflect.Slice:
		if n := rng.IntN(5); n > 0 {
			size := n - 1
			if v.Type().Elem().Kind() == reflect.Uint8 {
				size = []int{0, 5, 255, 256}[n-1]
			}
			v.Set(reflect.MakeSlice(v.Type(), size, size))
			for i := range size {
				scatter(v.Index(i), rng)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			scatter(v.Index(i), rng)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			scatter(v.Field(i), rng)
		}
	default:
		panic("no body that is written by hand holds a " + v.Kind().String())
	}
}

// garble changes a byte, truncates the bytes, or inserts some.
func garble(b []byte, rng *rand.Rand) []byte {
	b = bytes.Clone(b)
	at := rng.IntN(min(len(b), 24))
	switch rng.IntN(4) {
	case 0:
		return b[:at]
	case 1:
		return slices.Insert(b, at, byte(rng.Uint32()))
	case 2:
		return slices.Delete(b, at, at+1)
	}
	b[at] = byte(rng.Uint32())
	return b
}

func TestSharedBytesLiveInTheBody(t *testing.T) {
	body := txn.SubmitBody.Append(nil, put100())
	var shared, own txn.Submit
	if err := txn.SubmitBody.DecodeShared(body, &shared); err != nil {
		t.Fatal(err)
	}
	if err := txn.SubmitBody.Decode(body, &own); err != nil {
		t.Fatal(err)
	}
	clear(body[len(body)-50:])
	body[len(body)-20] = 1 // inside the value
	if !slices.Contains(shared.Work.Writes[0].Value, 1) || slices.Contains(own.Work.Writes[0].Value, 1) {
		t.Error("a shared value is a copy, or the other is none")
	}
}
