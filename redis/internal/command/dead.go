package command

import (
	"context"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// abandon leaves the elements from start up to end to the clean-up, which costs one write. No
// command may read or write these keys afterwards, because the clean-up can come at any time.
func (o *collection) abandon(start, end string) {
	key := o.Dead(start, end)
	if len(key) > encoding.MaxKeyBytes {
		exceed("key is too long: with the bounds of a range it takes %d bytes, the limit is %d", len(key), encoding.MaxKeyBytes)
	}
	o.c.put(key, nil, expiry{})
	o.changed = true
}

// freeDead deletes the abandoned elements that some keys among the owner keys name.
func (cl *cleaner) freeDead(ctx context.Context, keys []string) error {
	for _, key := range keys {
		id, start, end, ok := encoding.ParseDead(key)
		if !ok {
			continue
		}
		if strings.HasPrefix(start, encoding.ByIndex) {
			if err := cl.freeCut(ctx, key, id, start, end); err != nil {
				return err
			}
			continue
		}
		generations, err := cl.repairs.generations(ctx)
		if err != nil {
			return err
		}
		v, err := cl.beginVerdict(ctx, generations, id, key)
		if err != nil {
			return err
		}
		prefix := id.Elements()
		if err := cl.free(ctx, v, client.ScanOptions{Prefix: prefix, Start: prefix + start, End: prefix + end}); err != nil {
			return err
		}
	}
	return nil
}
