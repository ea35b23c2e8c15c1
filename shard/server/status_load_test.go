package server

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/usage"
)

func TestAUserSeesOnlyItsOwnLoad(t *testing.T) {
	if wrong := wrongLoad(); wrong != "" {
		t.Error(wrong)
	}
}

// wrongLoad has a user with 200 hosts, and one with few calls and many bytes.
func wrongLoad() string {
	web, etl := perm.Record{ID: 1, Name: "web"}, perm.Record{ID: 2, Name: "etl", Permissions: perm.Permissions{Read: []string{"etl/"}}}
	users, host := perm.Table{}.Merge(web, etl), netip.MustParseAddr("10.0.0.1")
	r := usage.Report{For: 2 * wire.Second, Keys: []usage.Key{{Key: "web/secret", Uses: 900}, {Key: "etl/k", Uses: 200}},
		Clients: map[usage.Client]usage.Load{{User: 2, Host: host}: {Calls: 2, Bytes: 8e6}}}
	for range 200 {
		host = host.Next()
		r.Clients[usage.Client{User: 1, Host: host}] = usage.Load{Calls: 20}
	}
	loads, own := []shardLoad{{3, r}}, status.Client{User: "etl", Host: "10.0.0.1", Requests: 1, Bytes: 4e6}
	if got := busyKeys(loads, &etl); len(got) != 1 || string(got[0].Key) != "etl/k" || got[0].PerSecond != 100 || got[0].Shard != 3 {
		return fmt.Sprint("a user sees the keys ", got)
	}
	if got := busyClients(loads, users, &etl); !slices.Equal(got, []status.Client{own}) {
		return fmt.Sprint("a user sees the clients ", got)
	}
	all, requests := busyClients(loads, users, users.Get(0)), uint64(0)
	for _, c := range all {
		requests += c.Requests
	}
	if len(all) > 3*maxLoadRows+1 || requests != 2001 || !slices.Contains(all, own) {
		return fmt.Sprint("an admin sees the clients ", all)
	}
	return ""
}
