package seal

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// undoMask does the part of the kernel, which removes the mask of a tag and adds that of an answer.
func undoMask(note wire.Key, f *wire.Frame) {
	switch f.Kind {
	case wire.KindCachedRead:
		MaskTag(note, f.Body)
	case wire.KindCachedReply:
		MaskAnswer(note, f.Body)
	default:
	}
}

// tagReturns says in which read a listener sees a tag again.
func tagReturns() string {
	from, _ := ends(wire.KindCachedRead)
	seen := map[readcache.Tag]bool{7: true}
	for nonce := range uint64(100) {
		f := frame(wire.KindCachedRead, 0)
		f.Body = (&readcache.Head{Nonce: nonce, Tag: 7}).Append(nil)
		raw := must(from.Sender(&f)).Append(nil, &f, wire.Key{})
		head, _, _ := readcache.ParseHead(raw[wire.HeaderSize:])
		if seen[head.Tag] {
			return fmt.Sprintf("read %d shows the tag %#x, which was seen before", nonce, head.Tag)
		}
		seen[head.Tag] = true
	}
	return ""
}

func TestNoWordOfAMaskReturns(t *testing.T) {
	const words = 20
	seen := map[string]bool{}
	for _, c := range []struct {
		key         byte
		nonce, salt uint64
	}{{1, 1, 1}, {2, 1, 1}, {1, 2, 1}, {1, 1, 2}, {1, 1, 0}} {
		note := wire.NewKey([wire.KeySize]byte{c.key})
		body := readcache.AppendAnswer(nil, c.nonce, c.salt, make([]byte, 8*words))
		plain := bytes.Clone(body)
		MaskAnswer(note, body)
		_, masked, _ := readcache.ParseAnswer(body)
		for i := range words {
			seen[string(masked[8*i:][:8])] = true
		}
		MaskAnswer(note, body)
		if !bytes.Equal(body, plain) {
			t.Errorf("%+v: the second mask does not undo the first", c)
		}
	}
	head := (&readcache.Head{Nonce: 1}).Append(nil)
	MaskTag(wire.NewKey([wire.KeySize]byte{1}), head)
	seen[string(head[readcache.TagAt:][:8])] = true
	if len(seen) != 5*words+1 {
		t.Errorf("%d different words in five masks of %d words and one of a tag", len(seen), words)
	}
}
