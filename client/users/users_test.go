package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// fake is a cluster of three shards.
type fake struct {
	mu     sync.Mutex
	tables [3]perm.Table
	// refuses has the error of a shard. With ErrUnavailable it is silent.
	refuses [3]error
	off     []string
	sender  wire.CredentialID
	// read and written count records.
	read, written int
	// unknown counts the shards that serve without the knowledge of the client.
	unknown int
}

func (f *fake) Serving() []wire.ShardID { return []wire.ShardID{0, 1, 2}[:3-f.unknown] }

func (f *fake) ConfirmServing(context.Context) ([]wire.ShardID, error) {
	f.unknown = 0
	return f.Serving(), nil
}

func (*fake) CheckLogin() error                                      { return nil }
func (f *fake) PlaintextNodes(ctx context.Context) ([]string, error) { return f.off, ctx.Err() }

func (f *fake) do(ctx context.Context, g wire.ShardID, serve func(*perm.Table)) error {
	if f.refuses[g] == client.ErrUnavailable {
		<-ctx.Done()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.refuses[g] != nil:
		return &client.Error{Op: "users", Shard: int64(g), Kind: f.refuses[g], Context: ctx.Err()}
	case !f.tables[g].Get(f.sender).IsAdmin():
		return &client.Error{Op: "users", Shard: int64(g), Kind: client.ErrDenied}
	}
	serve(&f.tables[g])
	return nil
}

func (f *fake) UsersPage(ctx context.Context, g wire.ShardID, ask perm.UsersRequest) (reply perm.UsersReply, err error) {
	err = f.do(ctx, g, func(t *perm.Table) {
		if reply.Digest = t.Digest(); reply.Digest != ask.Digest {
			reply.Records, reply.More = perm.Page(t.After(ask.After))
		}
		f.read += len(reply.Records)
	})
	return reply, err
}

func (f *fake) SetUsers(ctx context.Context, g wire.ShardID, records []perm.Encoded) error {
	return f.do(ctx, g, func(t *perm.Table) {
		for i := range records {
			*t = t.Merge(records[i].Record())
		}
		f.written += len(records)
	})
}

func (f *fake) give(records ...perm.Record) {
	for g := range f.tables {
		f.tables[g] = f.tables[g].Merge(records...)
	}
}

func user(id wire.CredentialID) perm.Record {
	return perm.Record{ID: id, Name: fmt.Sprint("u", uint64(id)), Version: 1, Permissions: perm.Permissions{Read: []string{"a/"}}}
}

func many(n wire.CredentialID) (all []perm.Record) {
	for id := range n {
		all = append(all, user(id+1))
	}
	return all
}

func revoked(r perm.Record) perm.Record {
	r.Revoked = true
	return r
}

// A scenario returns what is wrong. Its time is that of package synctest.
var scenarios = []struct {
	name, mutant string
	play         func(ctx context.Context, f *fake) string
}{
	{"a reader merges all pages, and does not read them again", "", func(ctx context.Context, f *fake) string {
		f.give(many(500)...)
		f.tables[1] = f.tables[1].Merge(revoked(user(7)), user(900))
		r := newReader(f)
		first, err := r.Read(ctx)
		f.read = 0
		second, _ := r.Read(ctx)
		return unless(err == nil && first.Digest() == f.tables[1].Digest() && second.Digest() == first.Digest() && f.read == 0, err, first.Len(), f.read)
	}},
	{"a reader does not forget a revocation", "reader-goes-back", func(ctx context.Context, f *fake) string {
		f.give(revoked(user(1)))
		r := newReader(f)
		_, _ = r.Read(ctx)
		f.tables = [3]perm.Table{}
		f.give(user(1))
		table, err := r.Read(ctx)
		return unless(err == nil && table.Get(1).Revoked, err, table.Get(1))
	}},
	{"a revocation reaches a shard that has taken slots meanwhile", "new-shard-not-written", func(ctx context.Context, f *fake) string {
		f.give(user(1))
		f.unknown = 1
		err := write(ctx, f, []perm.Record{revoked(user(1))})
		return unless(err == nil && f.tables[2].Get(1).Revoked, err, f.tables[2].Get(1))
	}},
	{"a silent shard is named, and delays a read little", "", func(ctx context.Context, f *fake) string {
		f.give(user(1))
		f.refuses[2] = client.ErrUnavailable
		begin := time.Now()
		table, err := newReader(f).Read(ctx)
		named := errors.Is(err, client.ErrUnavailable) && !errors.Is(err, context.Canceled) && strings.Contains(err.Error(), "1 of 3 shards failed (shard 2)")
		return unless(named && table.Len() == 1 && time.Since(begin) == times.LeaderWait, err, table.Len(), time.Since(begin))
	}},
	{"a write repairs what shards lack", "write-repairs-nothing", func(ctx context.Context, f *fake) string {
		f.tables[0] = f.tables[0].Merge(many(500)...)
		err := write(ctx, f, []perm.Record{user(600)})
		return unless(err == nil && f.tables[2].Len() == 501 && f.written == 1003, err, f.tables[2].Len(), f.written)
	}},
	{"a repeated revocation waits for the disks", "stored-is-not-sent", func(ctx context.Context, f *fake) string {
		f.give(revoked(user(1)))
		err := write(ctx, f, []perm.Record{revoked(user(1))})
		return unless(err == nil && f.written == 3, err, f.written)
	}},
	{"a revocation waits for deposed leaders", "write-returns-early", func(ctx context.Context, f *fake) string {
		begin := time.Now()
		err := write(ctx, f, []perm.Record{user(1)})
		added := time.Since(begin)
		err = errors.Join(err, write(ctx, f, []perm.Record{revoked(user(1))}))
		return unless(err == nil && added == 0 && time.Since(begin) > time.Duration(perm.ConfirmedFor), err, added, time.Since(begin))
	}},
	{"a revocation reaches the shards that work", "", func(ctx context.Context, f *fake) string {
		f.refuses[0] = client.ErrUnavailable
		err := write(ctx, f, []perm.Record{revoked(user(1))})
		e, ok := errors.AsType[*ShardsError](err)
		return unless(ok && e.Reached == 2 && strings.Contains(err.Error(), "(shard 0)") && f.tables[1].Len() == 1, err, f.tables[1].Len())
	}},
	{"a silent shard does not use up a short time limit", "straggler-takes-all-time", func(ctx context.Context, f *fake) string {
		ctx, cancel := context.WithTimeout(ctx, times.LeaderWait/2)
		defer cancel()
		f.refuses[0] = client.ErrUnavailable
		err := write(ctx, f, []perm.Record{revoked(user(1))})
		return unless(errors.As(err, new(*ShardsError)) && f.tables[1].Len() == 1, err, f.tables[1].Len())
	}},
	{"an admin revokes itself last", "", func(ctx context.Context, f *fake) string {
		admin := user(1)
		admin.Admin, f.sender = true, 1
		f.give(admin)
		err := write(ctx, f, append(many(500)[1:], revoked(admin)))
		return unless(err == nil && f.tables[0].Valid() == 499, err, f.tables[0].Valid())
	}},
	{"a revocation makes room", "", func(ctx context.Context, f *fake) string {
		f.tables[0] = perm.Table{}.Merge(many(perm.MaxValid)...)
		f.tables[1], f.tables[2] = f.tables[0], f.tables[0]
		full := write(ctx, f, []perm.Record{user(9000)})
		err := write(ctx, f, []perm.Record{user(9000), revoked(user(1))})
		return unless(full != nil && strings.Contains(full.Error(), "no room") && err == nil, full, err)
	}},
	{"nothing is written while a node is off", "written-while-off", func(ctx context.Context, f *fake) string {
		f.off = []string{"n1", "n2"}
		err := write(ctx, f, []perm.Record{user(1)})
		return unless(errors.Is(err, ErrOff) && strings.Contains(err.Error(), "n1, n2") && f.written == 0, err, f.written)
	}},
	{"nothing is written while a shard is below the level", "", func(ctx context.Context, f *fake) string {
		f.refuses[1] = client.ErrUnsupported
		err := write(ctx, f, []perm.Record{user(1)})
		return unless(errors.Is(err, client.ErrUnsupported) && f.written == 0, err, f.written)
	}},
	{"a bad record is not sent", "", func(ctx context.Context, f *fake) string {
		err := write(ctx, f, []perm.Record{user(1), {ID: 2, Name: "two words"}})
		return unless(err != nil && strings.Contains(err.Error(), "two words") && f.written == 0, err, f.written)
	}},
}

func unless(ok bool, seen ...any) string {
	if ok {
		return ""
	}
	return fmt.Sprintln(slices.Insert(seen, 0, "got")...)
}

func play(t *testing.T, scenario func(context.Context, *fake) string) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		wrong = scenario(ctx, &fake{})
	})
	return wrong
}

func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		if wrong := play(t, s.play); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
