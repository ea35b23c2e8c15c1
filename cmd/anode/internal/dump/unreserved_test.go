package dump

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/txn"
)

// unreservedDump returns a dump as versions without reserved keys wrote it.
func unreservedDump(t *testing.T, pairs map[string]string) io.Reader {
	t.Helper()
	var file bytes.Buffer
	w := &Writer{out: &file, sum: sha256.New(), expires: []txn.Timestamp{0}}
	head := struct {
		Magic   string
		Version uint32
		Cluster uint64
		Shards  uint32
		Time    int64
	}{magic, version, 1, 1, 1}
	if err := w.frame(kindHead, &head); err != nil {
		t.Fatal(err)
	}
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		w.block.Keys, w.block.Values = append(w.block.Keys, []byte(key)), append(w.block.Values, []byte(pairs[key]))
		w.count.add([]byte(key), []byte(pairs[key]))
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return &file
}

func TestEarlierKeysWithByteZeroBecomeRedisKeys(t *testing.T) {
	r, err := NewReader(unreservedDump(t, map[string]string{
		"\x00": "1", "\x00c\x00\x00": "like an owner", "\x00l": "like an election", "\x00\xff\x00\x01\x00": "like the first when stored",
		"\x00m": "\x00\xffAh", "a": "\x00\xffAvb", "b": "2",
	}))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for {
		key, value, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		got[string(key)] = string(value)
	}
	want := map[string]string{
		"\x00\xff\x00\x01\x00": "1", "\x00\xff\x00\x04\x00c\x00\x00": "like an owner", "\x00\xff\x00\x02\x00l": "like an election",
		"\x00\xff\x00\x05\x00\xff\x00\x01\x00": "like the first when stored", "\x00\xff\x00\x02\x00m": "\x00\xffAv\x00\xffAh",
		"a": "\x00\xffAvb", "b": "2",
	}
	if !maps.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
	if u := r.Summary().Unreserved; u != (Unreserved{Keys: 5, FirstKey: "\x00", Values: 1, FirstValue: "a"}) || len(u.Warnings()) != 2 {
		t.Errorf("%+v", u)
	}
}

func TestAnEarlierKeyThatIsTooLongForRedisIsNoDamage(t *testing.T) {
	_, err := Verify(unreservedDump(t, map[string]string{strings.Repeat("\x00", txn.MaxKeyBytes): "1"}))
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "rename the key") {
		t.Error(err)
	}
}
