package server

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// entries is the node's copy of the metadata. It gives the [gossip.Core] a lock, a clock, its file
// and the name service, and [discovery] gives it a socket. Any goroutine may use it.
type entries struct {
	cfg       *Config
	data      *dataDir // nil if the file is stored elsewhere
	problems  *health.Reported
	startedAt time.Time
	names     names
	self      topology.Node // with the address at which the node listens; set by [Node.recall]

	latest atomic.Pointer[gossip.View]
	// changed gets a signal when the file or the view may be out of date, and renewed when there
	// is a new view. Each has one reader.
	changed, renewed chan struct{}
	// named is closed when the node has its name. refused is closed when it has to stop, and
	// refusal says why.
	named, refused chan struct{}
	refusal        error

	// mu is never held during I/O. wake lets the base port carry out what the core has ready.
	mu   sync.Mutex
	core *gossip.Core
	wake func()

	// saving is held while the file is written and the view renewed, and protects the fields below.
	saving sync.Mutex
	saved  fileVersion // zero after a write has failed
	failed bool
	task   diskTask // needs no lock
}

// fileVersion tells the contents of the file apart. A node can take its name without a new entry.
type fileVersion struct {
	digest uint64
	name   string
}

func (f *entries) init(cfg *Config, data *dataDir, problems *health.Reported) {
	f.cfg, f.data, f.problems, f.startedAt, f.wake = cfg, data, problems, time.Now(), func() {}
	f.names = names{resolver: cfg.resolver(), found: map[string]hosts.Result{}}
	f.changed, f.renewed = make(chan struct{}, 1), make(chan struct{}, 1)
	f.named, f.refused = make(chan struct{}), make(chan struct{})
	f.latest.Store(&gossip.View{})
}

// now returns the time of the core.
func (f *entries) now() wire.Time { return wire.Time(time.Since(f.startedAt)) }

// use lends the core to a function.
func (f *entries) use(fn func(*gossip.Core)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn(f.core)
}

// query is [entries.use] for a function with a result.
func query[T any](f *entries, fn func(*gossip.Core) T) (result T) {
	f.use(func(c *gossip.Core) { result = fn(c) })
	return result
}

func (f *entries) peers() []gossip.Peer      { return query(f, (*gossip.Core).Peers) }
func (f *entries) silent() []string          { return query(f, (*gossip.Core).Silent) }
func (f *entries) slotsPlanned() bool        { return query(f, (*gossip.Core).SlotsPlanned) }
func (f *entries) standing() gossip.Standing { return query(f, (*gossip.Core).Standing) }

func (f *entries) file() (file metadata.File, digest uint64) {
	f.use(func(c *gossip.Core) { file, digest = c.File() })
	return file, digest
}

// news returns what the replica of a shard has to know.
func (f *entries) news(v *gossip.View, id topology.ID) hosting.News {
	return query(f, func(c *gossip.Core) hosting.News { return hosting.NewsOf(c, v, wire.ShardID(id)) })
}

// publish is [gossip.Core.Update]. It does not block.
func (f *entries) publish(add func(*metadata.Metadata) (news bool)) {
	f.use(func(c *gossip.Core) {
		if c.Update(add) {
			f.wake()
		}
	})
}

// awaitOthers waits until the nodes that answer have the same entries as this one, and these are in
// its view. It gives up after two rounds of questions.
func (f *entries) awaitOthers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*comparedEvery)
	defer cancel()
	for ctx.Err() == nil && !query(f, (*gossip.Core).Agrees) {
		wait.Sleep(ctx, time.Duration(gossip.AskSoon))
	}
}

// load returns the stored metadata, or empty metadata with a new ID. The promises and the other
// nodes make up for a file that cannot be read.
func (f *entries) load() (file metadata.File, found bool) {
	if f.data != nil {
		b, err := parse.ReadFile(filepath.Join(f.data.path, metadata.FileName), metadata.MaxFileBytes)
		if err == nil {
			if file, err = metadata.Decode(b); err == nil {
				return file, true
			}
		}
		if !errors.Is(err, fs.ErrNotExist) {
			f.cfg.Log.Warn("the node cannot read its file "+metadata.FileName+", and asks the other nodes for its content", "data_dir", f.cfg.dataPath(), "error", err)
		}
	} else if f.cfg.MetadataFile != nil {
		if file, err := metadata.Decode(*f.cfg.MetadataFile); err == nil {
			return file, true
		}
	}
	return metadata.File{Disk: drawNumber()}, false
}

// save syncs the metadata if it has changed, or if its file is gone, and renews the view. The node
// goes on if that fails, because its replicas can work on a full disk. They keep the earlier
// entries then: after a restart the node must not turn back to a node that it has given up.
func (f *entries) save() {
	f.saving.Lock()
	defer f.saving.Unlock()
	file, digest := f.file()
	version := fileVersion{digest, file.Name}
	if f.data != nil && (version != f.saved || f.data.dir.CheckFile(metadata.FileName) != nil) {
		f.task.step()
		err := fsync.File{In: f.data.dir, Path: metadata.FileName}.Replace(file.Encode())
		f.task.end(err)
		if err != nil && !f.failed {
			f.cfg.Log.Warn("the node cannot write its file "+metadata.FileName+", and tries again; until then it follows no change of addresses or members", "error", err)
		}
		if f.saved, f.failed = version, err != nil; f.failed {
			f.saved = fileVersion{}
		}
	} else if f.cfg.MetadataFile != nil && version != f.saved {
		*f.cfg.MetadataFile, f.saved = file.Encode(), version
	}
	last := f.view()
	if f.failed && last.Metadata.Bootstrap != 0 {
		file.Metadata, digest = last.Metadata, last.Digest
	}
	f.use(func(c *gossip.Core) {
		if v := c.Stored(file.Metadata, digest); v != last {
			f.latest.Store(v)
			wait.Wake(f.renewed)
			f.wake()
		}
	})
	f.logMoves(last, f.view())
	f.logShards(last, f.view())
}

// addServed adds that a shard has served, if a promise says so. It reports whether that is news.
//
// An added shard gets no keys before a replica has published it. Until then the promise may be the
// only one that says so, and the shard must be able to form again without it.
func addServed(d *metadata.Metadata, p *paxos.Promise) bool {
	if d.Complete() && d.Unused(p.Group) && p.Formation.LossEpoch == 0 {
		return false
	}
	return p.Formation.Stage == paxos.Served && d.AddShard(metadata.Shard{ID: p.Group, Epoch: p.Formation.Epoch, Served: true})
}

// keep passes news on to the file, until the node stops.
func (f *entries) keep(run context.Context) {
	defer f.save()
	tick := time.Tick(comparedEvery)
	for {
		select {
		case <-run.Done():
			return
		case <-f.changed:
		case <-tick:
		}
		f.save()
	}
}
