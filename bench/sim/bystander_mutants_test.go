//go:build mutants

package sim

import (
	"context"
	"testing"
)

func beside(begin func(*bystander, context.Context)) func(seed int64) error {
	return func(seed int64) error { return errorOf(newBystander(seed, trouble{"a trouble", begin}).run()) }
}

func besideDeadShard(kind string) func(seed int64) error {
	return beside(func(b *bystander, ctx context.Context) {
		b.killShard()
		b.floodWith(ctx, kind)
	})
}

func TestMutantsOfAdmission(t *testing.T) {
	catch(t, "shards-share-a-window", besideDeadShard("puts"))
	catch(t, "sizes-share-a-lane bytes-are-free", beside((*bystander).writeBulk))
}
