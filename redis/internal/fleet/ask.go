package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// maxAsking bounds the questions of a server that are under way, and so the memory of answers.
	maxAsking = 16
	// maxAnswer bounds the answer of one server. A shard keeps twice as much for its watches.
	maxAnswer = 8 << 20
	partBytes = 256 << 10
	// postTTL can be short, because a watch reads the history and not the keys.
	postTTL = 100 * time.Millisecond
)

// Each part of an answer begins with one of these.
const (
	morePart   = 'm'
	lastPart   = 'l'
	failedPart = 'f' // the text of an error
)

// answers are those to one question, by server.
type answers map[uint64]*answer

type answer struct {
	text  []byte
	parts uint64
	last  byte // the first byte of the latest part
}

func (a *answer) ended() bool { return a.parts > 0 && a.last != morePart }

func (as answers) add(server, part uint64, value []byte) {
	if a := as[server]; a != nil && a.parts == part && len(value) > 0 {
		a.text, a.parts, a.last = append(a.text, value[1:]...), part+1, value[0]
	}
}

// Ask returns the answers of all other servers to a question. It waits for a server that was killed
// until its lease has expired. After an error, some servers may have acted on the question.
func (f *Fleet) Ask(ctx context.Context, question ...string) (texts [][]byte, err error) {
	if err := f.Sync(ctx); err != nil {
		return nil, err
	}
	n, got := rand.Uint64(), answers{}
	f.update(func() {
		for id := range f.mirror.peers {
			got[id] = &answer{}
		}
		f.asked[n] = got
	})
	if len(got) > 0 {
		err = f.collect(ctx, n, question, got)
	}
	f.update(func() { delete(f.asked, n) })
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(got)) {
		switch a := got[id]; a.last {
		case lastPart:
			texts = append(texts, a.text)
		case failedPart:
			return nil, fmt.Errorf("another Redis server has failed: %s", a.text)
		}
	}
	return texts, nil
}

// collect posts a question, and waits until each server has answered or is gone.
func (f *Fleet) collect(ctx context.Context, n uint64, question []string, got answers) error {
	select {
	case f.asking <- struct{}{}:
		defer func() { <-f.asking }()
	case <-ctx.Done():
		return unreachable(ctx.Err())
	}
	if err := f.post(ctx, key(questionKey, f.id, n), encoding.EncodeEntry(question)); errors.Is(err, client.ErrTooLarge) {
		return err
	} else if err != nil {
		return unreachable(err)
	}
	var lost error
	err := f.await(ctx, func() bool {
		if lost = f.own.lost; lost != nil { // then the others cannot write either
			return true
		}
		for id, a := range got {
			if _, lives := f.mirror.peers[id]; lives && !a.ended() {
				return false
			}
		}
		return true
	})
	return unreachable(cmp.Or(err, lost))
}

// post shows a value to the mirrors. With StampTo, they get this server's writes in order.
func (f *Fleet) post(ctx context.Context, key string, value []byte) error {
	return f.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return tx.Put(ctx, key, value, client.WithTTL(postTTL))
	}, client.StampTo(new(client.Stamp)))
}

// answer answers the n-th question of a server. The empty question asks to apply the settings.
func (f *Fleet) answer(asker, n uint64, encoded []byte) {
	var text []byte
	var err error
	if question, _ := encoding.DecodeEntry[string](encoded); len(question) == 0 {
		err = f.apply()
	} else if text, err = f.Answer(question); len(text) > maxAnswer {
		err = fmt.Errorf("its answer has more than %d bytes", maxAnswer)
	}
	end := byte(lastPart)
	if err != nil {
		text, end = []byte(err.Error()), failedPart
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.Lease)
	defer cancel()
	for part, head := uint64(0), byte(morePart); head == morePart; part++ {
		size := min(len(text), partBytes)
		if size == len(text) {
			head = end
		}
		if f.post(ctx, key(answerKey, asker, n, f.id, part), append([]byte{head}, text[:size]...)) != nil {
			return // the asking server reports that
		}
		text = text[size:]
	}
}
