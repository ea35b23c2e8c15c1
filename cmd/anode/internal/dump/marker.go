package dump

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
)

// marker names the dump of a whole restore, from before its first key until after its last. Dumps
// leave it out. Without it, a resumed restore could mix the keys of two dumps.
const marker = election + "\x00\x07restore"

// errOtherDump means that the interrupted restore has written keys of another dump.
var errOtherDump = errors.New("the interrupted restore is of other data")

// source describes the data of the dump. Two dumps of one cluster and time have the same keys.
func (r *Restore) source() string {
	return fmt.Sprintf("cluster %d at %s", r.Whole.Cluster, time.Unix(0, r.Whole.Time).UTC().Format(time.RFC3339Nano))
}

// mark writes the marker. If the cluster has keys, it refuses to replace that of another dump.
func (r *Restore) mark(ctx context.Context, hasKeys bool) error {
	return r.update(ctx, func(ctx context.Context, tx *client.Txn) error {
		earlier, err := tx.GetAll(ctx, marker)
		if err != nil {
			return err
		}
		if hasKeys && earlier[0] != nil && string(earlier[0]) != r.source() {
			return fmt.Errorf("%w: it has keys of %s, and this dump is of %s; nothing was written\n"+
				"Hint: name the dump of the interrupted restore, or for a backup give its time with --at", errOtherDump, earlier[0], r.source())
		}
		return tx.Put(ctx, marker, []byte(r.source()))
	})
}

func (r *Restore) unmark(ctx context.Context) error {
	return r.update(ctx, func(ctx context.Context, tx *client.Txn) error { return tx.Delete(ctx, marker) })
}
