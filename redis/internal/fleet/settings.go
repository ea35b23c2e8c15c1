package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// ErrNotApplied means that settings are stored, and that some server may not have applied them yet.
var ErrNotApplied = errors.New("the settings are stored, but not all Redis servers have applied them yet")

// Configure stores settings, all or none, and waits until all servers have applied them.
func (f *Fleet) Configure(ctx context.Context, settings map[string]string) error {
	var stamp client.Stamp
	err := f.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		for name, value := range settings {
			if err := tx.Put(ctx, key(settingKey)+name, []byte(value)); err != nil {
				return err
			}
		}
		return nil
	}, client.StampTo(&stamp))
	if err != nil {
		return err
	}
	if err = f.await(ctx, func() bool { return f.mirror.stamp.Compare(stamp) >= 0 }); err == nil {
		err = f.apply()
	}
	if err == nil {
		_, err = f.Ask(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w: %v", ErrNotApplied, err)
	}
	return nil
}

// followSettings applies the settings after each change, until the server stops.
func (f *Fleet) followSettings() {
	for failing := false; wait.For(f.ctx, f.newSettings); {
		err := f.apply()
		if err != nil && !failing && f.ctx.Err() == nil {
			f.Log.Warn("the Redis server cannot apply a setting; trying again", "error", err)
		}
		if failing = err != nil; failing && wait.Sleep(f.ctx, retryPause) {
			wait.Wake(f.newSettings)
		}
	}
}

func (f *Fleet) apply() error {
	f.applying.Lock()
	defer f.applying.Unlock()
	f.mu.Lock()
	settings := maps.Clone(f.mirror.settings)
	f.mu.Unlock()
	defer f.update(func() { f.applied = true })
	return f.Apply(settings)
}
