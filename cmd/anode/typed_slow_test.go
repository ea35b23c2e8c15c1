package main_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
)

func TestSlowInputAsTyped(t *testing.T) {
	t.Parallel()
	cluster := anodetest.Start(t)
	s, dir := sessionWith(t, cluster.Config()), t.TempDir()
	for _, command := range []string{"txn", "shell"} {
		s.wantFrom("\ufeffput issue 'a b'\r\nput issue#7 x\r\nput n \"M\xfcller\"\r\ndelete issue#7\r\n", 0, "", "", command)
		s.want(0, "issue\t\"a b\"\nn\t\"M\\xfcller\"\n", "", "scan")
		s.wantFrom("\xff\xfed\x00e\x00l\x00e\x00t\x00e\x00 \x00n\x00", 0, "", "", command)
		s.wantFrom("d\x00e\x00l\x00e\x00t\x00e\x00 \x00i\x00s\x00s\x00u\x00e\x00#", 1, "", "unknown", command)
		s.want(0, "issue\n", "", "scan", "--keys-only")
	}
	s.want(0, "", "", "put", "--ttl", "1d", "a", "1")
	s.wantFrom("put --ttl 1w a 1", 0, "", "", "shell")
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	server := cluster.Config().Servers[0]
	s.want(0, "1\n", "", "get", "a", "--servers", server, "--servers", silent.LocalAddr().String(), "--transport", "UDP", "-o", "TEXT")
	s.want(1, "", "it is empty", "get", "a", "--servers", "", "--servers", server)
	s.want(1, "", "it is empty", "get", "a", "--config", "")
	s.want(1, "", "it is empty", "restore", "--at", "", dir)
	s.want(1, "", "write a time such as", "restore", "--at", "01/02/2026 10:00", dir)

	dumped := s.do("", "dump", "-")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := io.WriteString(z, dumped.out); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	for content, want := range map[string]string{dumped.out: "ok: 2 keys", packed.String(): "is compressed with gzip"} {
		path := filepath.Join(dir, "dump")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := s.do("", "restore", "--check", path); !strings.Contains(got.out+got.errs, want) {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}

func TestSlowDeletePrefix(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	// More keys than one transaction deletes, and more bytes of keys than one can have.
	for batch := range 3 {
		var script strings.Builder
		for i := range 900 {
			fmt.Fprintf(&script, "put p/%d/%d x\n", batch, i)
			if i < 100 {
				fmt.Fprintf(&script, "put long/%d/%04088d x\n", batch, i)
			}
		}
		s.wantFrom(script.String(), 0, "", "", "txn")
	}
	s.want(0, "", "", "txn", "put p 1; put p0 1; put q/1 1; put r/1 1; put star* 1")
	s.want(0, "", "anode delete --prefix p/\n", "delete", "p/*")
	s.want(0, "", "", "delete", "star*")
	s.want(0, "", "* is no wildcard", "scan", "p/*")
	s.want(0, "deleted: 0 keys that begin with p/*\n", "* is no wildcard", "delete", "--prefix", "p/*")
	s.want(1, "", "the prefix is empty", "delete", "--prefix", "")
	s.want(1, "", "the prefix is empty", "delete", "--prefix=")
	s.want(1, "", "needs a prefix", "delete", "--prefix")
	s.want(1, "", "cannot be mixed", "delete", "--prefix", "q/", "p")
	s.want(0, "deleted: 2700 keys that begin with p/\n", "", "delete", "--prefix", "p/")
	s.want(0, `{"keys":300,"prefix":"long/","result":"deleted"}`+"\n", "", "delete", "long/", "--prefix", "-o", "json")
	s.wantFrom("delete --prefix=q/ --prefix r/", 0, "deleted: 1 keys that begin with q/\ndeleted: 1 keys that begin with r/\n", "", "shell")
	s.want(0, "p\np0\n", "", "scan", "--keys-only")
}

// The time limit of a command does not count while it waits for the reader of its output.
func TestSlowReaderOfTheOutput(t *testing.T) {
	t.Parallel()
	const timeout, keys = 10 * time.Second, 40
	s := newSession(t)
	for i := range keys {
		s.wantFrom(strings.Repeat("v", 100_000), 0, "", "", "put", fmt.Sprint("key", i), "-")
	}
	var finish []func()
	for _, args := range [][]string{{"dump"}, {"scan", "--stale", "1ns"}} {
		await(t, "a stale read has all keys", func() bool { return strings.Count(s.do("", "scan", "--stale", "1ns", "--keys-only").out, "\n") == keys })
		cmd := exec.CommandContext(t.Context(), binary, append(args, "--timeout", timeout.String())...)
		var errs strings.Builder
		cmd.Env, cmd.Stderr = s.env, &errs
		out, err := cmd.StdoutPipe()
		if err != nil || cmd.Start() != nil {
			t.Fatal(err)
		}
		_, _ = out.Read(make([]byte, 1)) // an error shows below
		finish = append(finish, func() {
			n, _ := io.Copy(io.Discard, out)
			if err := cmd.Wait(); err != nil || n < keys*100_000 {
				t.Errorf("%s: %d bytes, %v: %s", args[0], n, err, &errs)
			}
		})
	}
	time.Sleep(timeout + time.Second)
	for _, f := range finish {
		f()
	}
}

// The commands of "Run a cluster by hand" in docs/install.md work as they stand, with three nodes
// on loopback.
func TestSlowManualRunsAClusterByHand(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Run a cluster by hand\n")
	dir, host := t.TempDir(), loopback()
	blocks := strings.Split(strings.ReplaceAll(section, "/etc/anode", dir+"/etc"), "```")
	file := strings.NewReplacer("10.0.0.1, port: 7", host+", port: 7", "10.0.0.2, port: 7", host+", port: 8", "10.0.0.3, port: 7", host+", port: 9").
		Replace(strings.TrimPrefix(blocks[1], "yaml"))
	succeeds(t, os.Mkdir(dir+"/etc", 0o700), os.WriteFile(dir+"/etc/anode.yaml", []byte(file), 0o600))
	command := func(line string, env ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "umask 022; "+line)
		cmd.Dir, cmd.Env = dir, append(append(os.Environ(), env...), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		return cmd
	}
	lines := strings.Split(strings.TrimSpace(blocks[3]), "\n")
	if len(lines) < 3 {
		t.Fatalf("the page shows only %q", lines)
	}
	for _, line := range lines {
		if !strings.HasPrefix(line, "anode serve") {
			await(t, line, func() bool { return command(line).Run() == nil })
			continue
		}
		for _, node := range []string{"a", "b", "c"} {
			// On one host, nodes need their own directories and admin addresses.
			cmd := command("exec "+strings.Replace(line, "--node a", "--node "+node, 1), "ANODE_DATA_DIR="+node, "ANODE_ADMIN=off", "ANODE_OFFLOAD=off", "ANODE_DURABILITY=memory")
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
		}
	}
}
