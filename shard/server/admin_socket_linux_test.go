package server_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
)

// switchCommit gives a command at a socket, and reports whether the node has carried it out.
func switchCommit(path string) bool {
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return adminsock.Dial(ctx, path) }}}
	answer, err := c.Post("http://localhost/commit", "application/json", strings.NewReader(`{"commit":"tapir"}`))
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

// The path of the socket is too long for an address, a killed node has left one, and later a file
// takes its place.
func TestCommandsGoToASocket(t *testing.T) {
	t.Parallel()
	c := newCalmCluster(t, layOut(1, 1, 1))
	dir, log := filepath.Join(c.dir, strings.Repeat("d", 150)), new(logbook)
	path := filepath.Join(dir, adminsock.Name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	stale, err := adminsock.Listen(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	stale.Close()
	o := c.startWithAdmin("n0", func(cfg *server.Config) {
		cfg.DataDir, cfg.Encryption, cfg.Log = dir, wire.EncryptionRequired, slog.New(slog.NewTextHandler(log, nil))
	})
	n := c.nodes["n0"]
	code, answer, _ := o.do(http.MethodPost, "/commit", `{"commit":"tapir"}`, "Content-Type", "application/json")
	if code != http.StatusForbidden || !strings.Contains(answer, path) || n.Describe(t.Context()).Commit != admin.CommitLog {
		t.Errorf("the port answers %d %s", code, answer)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 || !switchCommit(path) || n.Describe(t.Context()).Commit != admin.CommitTapir {
		t.Errorf("the socket is not private, or takes no command: %v, %v", info, err)
	}
	if want := fmt.Sprintf("audit=command command=commit from=admin.sock uid=%d pid=%d", os.Geteuid(), os.Getpid()); !strings.Contains(log.text(), want) {
		t.Errorf("the log lacks %q:\n%s", want, log.text())
	}

	if err := errors.Join(os.WriteFile(path+".new", nil, 0o600), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
	warns := func() bool {
		return slices.ContainsFunc(n.Problems(t.Context()), func(p admin.Problem) bool { return p.Cause == admin.CauseSocket })
	}
	c.eventually("the node warns", warns)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	c.eventually("the node takes commands again", func() bool { return switchCommit(path) && !warns() })
	c.stop("n0")
	if _, err := os.Lstat(path); err == nil {
		t.Error("the socket outlives its node")
	}
}

// requiredNode starts a cluster of one node with encryption: required.
func requiredNode(t *testing.T) (*cluster, *operator) {
	c := newCalmCluster(t, layOut(1, 1, 1))
	return c, c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Encryption = wire.EncryptionRequired })
}

// portShowsData looks at the admin port for a key, its value, and the plain hash of the state.
func portShowsData(t *testing.T) string {
	c, o := requiredNode(t)
	if err := c.open().Put(t.Context(), "marked", []byte("marked")); err != nil {
		t.Fatal(err)
	}
	var all, hash string
	c.eventually("the state stands still", func() bool {
		before := c.status("n0", 0).Hash
		for _, path := range []string{"/status", "/metrics", "/losses", "/readyz", "/livez"} {
			_, answer, _ := o.do(http.MethodGet, path, "")
			all += answer
		}
		hash = fmt.Sprintf("%016x", before)
		return before == c.status("n0", 0).Hash
	})
	if strings.Contains(all, "marked") || strings.Contains(all, hash) {
		return "the port shows a key, a value or their hash"
	}
	if !strings.Contains(all, `anode_encryption{mode="required"} 1`) || strings.Contains(all, `"logins":0`) {
		return "the port does not show the mode and the login"
	}
	return ""
}

// weakNodeJoins lets a node that serves clients in plaintext join a cluster that does not.
func weakNodeJoins(t *testing.T) string {
	c, _ := requiredNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	n, err := server.Start(ctx, server.Config{Name: "n1", Keys: c.keys, DataDir: t.TempDir(), Encryption: wire.EncryptionOn,
		Join: c.servers(), Address: c.topology.Nodes[0].Host + ":12100"})
	if err == nil {
		n.Stop()
	}
	if weaker, ok := errors.AsType[*remote.WeakerError](err); !ok || weaker.Cluster != wire.EncryptionRequired {
		return fmt.Sprintf("its start ends with %v", err)
	}
	return ""
}

func TestRequiredHoldsForThePortAndForNewNodes(t *testing.T) {
	for _, how := range []string{portShowsData(t), weakNodeJoins(t)} {
		if how != "" {
			t.Error(how)
		}
	}
}
