package setup

import (
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/internal/wire"
)

var three = []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}

// The port is always 7000, and another program of this machine may use it.
func init() { listenOnlyAt("") }

func listenOnlyAt(address string) {
	dial = func(_ context.Context, _, to string) (net.Conn, error) {
		if to != address {
			return nil, syscall.ECONNREFUSED
		}
		conn, other := net.Pipe()
		return conn, other.Close()
	}
}

func TestAReinstalledFirstHostCreatesNoKeys(t *testing.T) {
	h, before, after := Host{Hosts: three, Shards: 2, Node: "n1"}, t.TempDir(), t.TempDir()
	if _, err := h.Write(t.Context(), before, os.Getegid()); err != nil {
		t.Fatal(err)
	}
	listenOnlyAt(three[2] + ":7000")
	defer listenOnlyAt("")
	if _, err := h.Write(t.Context(), after, os.Getegid()); err == nil || !strings.Contains(err.Error(), "scp "+three[2]+":/etc/anode/keys") {
		t.Errorf("got %v, want a hint to copy the keys of n3", err)
	}
	if left, _ := os.ReadDir(after); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	if err := os.Rename(before+"/keys", after+"/keys"); err != nil {
		t.Fatal(err)
	}
	if newKeys, err := h.Write(t.Context(), after, os.Getegid()); err != nil || newKeys {
		t.Errorf("with the keys: %v, %v", newKeys, err)
	}
}

func TestHostsGetTheKeysOfTheFirst(t *testing.T) {
	var keys []byte
	for i, h := range []Host{
		{Hosts: three, Shards: 2, Node: "n1"},
		{Hosts: three, Shards: 2, Node: "n3", Zone: "west"},
		{Join: "127.0.0.1:7000,127.0.0.2:7000", Node: "n4", Zone: "east"},
	} {
		dir := t.TempDir()
		if i > 0 {
			if err := os.WriteFile(dir+"/keys", keys, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		for run := range 2 {
			if newKeys, err := h.Write(t.Context(), dir, os.Getegid()); err != nil || newKeys != (i+run == 0) {
				t.Fatalf("%s, run %d: %v, %v", h.Node, run, newKeys, err)
			}
			now, err := os.ReadFile(dir + "/keys")
			if err != nil || keys != nil && string(now) != string(keys) {
				t.Fatalf("%s has other keys: %v", h.Node, err)
			}
			keys = now
		}
		s, err := config.LoadNode(dir+"/anode.yaml", map[string]string{"key-file": dir + "/keys", "data-dir": dir})
		if c := s.Server; err != nil || c.Name != h.Node || c.Zone != h.Zone || c.Encryption != wire.EncryptionRequired {
			t.Errorf("%s: node %q, zone %q, %v, %v", h.Node, c.Name, c.Zone, c.Encryption, err)
		}
		if s.IsSet("encryption") == (h.Join != "") {
			t.Errorf("%s: only a node that joins takes the mode of its cluster", h.Node)
		}
		h.Zone = "other"
		if _, err := h.Write(t.Context(), dir, os.Getegid()); err == nil || !strings.Contains(err.Error(), "has other settings") {
			t.Errorf("%s: %v", h.Node, err)
		}
	}
}

func TestMistakesWriteNothing(t *testing.T) {
	for want, h := range map[string]Host{
		"scp 127.0.0.1:/etc/anode/keys": {Hosts: three, Shards: 2, Node: "n2"},
		"keys is missing":               {Join: "127.0.0.1:7000", Node: "n1"},
		"add --node":                    {Join: "127.0.0.1:7000"},
		"twice":                         {Hosts: []string{"127.0.0.1", "127.0.0.1"}, Shards: 2},
		"other hosts cannot reach":      {Hosts: three, Shards: 2},
		"without a port":                {Hosts: []string{"127.0.0.1:7000"}, Shards: 2},
		"shards":                        {Hosts: three},
	} {
		dir := t.TempDir()
		if _, err := h.Write(t.Context(), dir, os.Getegid()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s: %v is left", want, left)
		}
	}
}

func TestDefaultShardsUseEachHostAndKeepAFile(t *testing.T) {
	dir := t.TempDir()
	for hosts, want := range map[int]int{1: 1, 2: 2, 3: 1, 4: 2, 6: 2, 7: 3} {
		if got := (&Host{Hosts: make([]string, hosts)}).DefaultShards(dir); got != want {
			t.Errorf("%d hosts get %d shards, want %d", hosts, got, want)
		}
	}
	h := Host{Hosts: three, Shards: 4, Node: "n1"}
	for range 2 {
		if _, err := h.Write(t.Context(), dir, os.Getegid()); err != nil {
			t.Fatal(err)
		}
		h.Shards = h.DefaultShards(dir)
	}
}
