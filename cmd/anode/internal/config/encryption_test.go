package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
)

func TestEncryption(t *testing.T) {
	keys := "key-file: " + write(t, "keys", goodKeys) + "\n"
	for line, want := range map[string]string{
		"": "required", "encryption: off": "off", "encryption: no": "off", "encryption: on": "on", "encryption: true": "on", "encryption: 'Required'": "required",
		"encryption:": "encryption has no value", "encryption: require": "must be off, on or required", `encryption: ""`: "must be off, on or required",
	} {
		if c, err := load(t, good+keys+line); err == nil && c.Encryption.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, %v, want %s", line, c.Encryption, err, want)
		}
	}
	t.Setenv("ANODE_ENCRYPTION", "required")
	if c, err := load(t, good+keys+"encryption: off"); err != nil || c.Encryption != wire.EncryptionRequired {
		t.Errorf("with the variable: %v, %v", c.Encryption, err)
	}
	if _, err := load(t, good); err == nil || !strings.Contains(err.Error(), "encryption is required, which needs keys") {
		t.Errorf("without keys: %v", err)
	}
}

// modeOf loads the settings of a node without a line for encryption, and keeps them.
func modeOf(t *testing.T, dir, keys string) (Settings, string) {
	t.Helper()
	s, _ := promises(t, dir, keys)
	return s, fmt.Sprint(s.Server.Encryption, " ", s.Server.Provisional)
}

func TestModeOfANewDisk(t *testing.T) {
	keys := "key-file: " + write(t, "keys", goodKeys) + "\n"
	final := func(mode string) *status.Node { return &status.Node{Encryption: mode, EncryptionState: status.Final} }
	for _, c := range []struct {
		name    string
		running []*status.Node
		want    string
	}{
		{"a new cluster", nil, "required"},
		{"nodes with on", []*status.Node{final("on")}, "on"},
		{"nodes that have chosen off", []*status.Node{final("off")}, "off"},
		{"a switch", []*status.Node{final("required"), final("on")}, "required"},
	} {
		dir := t.TempDir()
		modeOf(t, dir, keys) // a start that has reached nobody decides nothing
		s, got := modeOf(t, dir, keys)
		if got != "required true" {
			t.Errorf("%s, at first: %s", c.name, got)
		}
		if _, err := s.Learn(c.running); err != nil || s.Server.Encryption.String() != c.want || s.Server.Provisional {
			t.Errorf("%s: %v, %v, want %s", c.name, s.Server.Encryption, err, c.want)
		}
		for range 2 {
			if _, got := modeOf(t, dir, keys); got != c.want+" false" {
				t.Errorf("%s, after a restart: %s, want %s", c.name, got, c.want)
			}
		}
	}
}

func TestANodeThatHasRunWithoutAModeGetsOn(t *testing.T) {
	dir, keys := t.TempDir(), "key-file: "+write(t, "keys", goodKeys)+"\n"
	if err := os.WriteFile(filepath.Join(dir, "promise-0"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, got := modeOf(t, dir, keys); got != "on false" {
			t.Errorf("got %s", got)
		}
		promises(t, dir, keys+"encryption: off") // a written off holds only while it is written
	}
}

func TestOnlyAWrittenOffServesWithoutKeysInTheNetwork(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		lines   string
		refused bool
	}{
		{"address: 192.0.2.1:7000", true},
		{"address: 192.0.2.1:7000\nencryption: off", false},
		{"address: 192.0.2.1:7000", true},
		{"address: 127.0.0.2:7000", false},
		{"address: 192.0.2.1:7000\nkey-file: " + write(t, "keys", goodKeys), false},
	} {
		s, _ := promises(t, dir, c.lines)
		if err := s.CheckReach(t.Context()); errors.Is(err, server.ErrNoKeys) != c.refused {
			t.Errorf("%q: %v", c.lines, err)
		}
	}
}

// Scripts that were written for an example without keys work, or learn what to do.
func TestScriptsAroundTheExample(t *testing.T) {
	file, err := Example([]string{"h1", "h2", "h3"}, 4)
	if err != nil {
		t.Fatal(err)
	}
	own := "key-file: " + write(t, "keys", goodKeys) + "\n"
	if _, err := load(t, file+own); err == nil || !strings.Contains(err.Error(), "key-file") {
		t.Errorf("with a second line: %v", err)
	}
	_, err = load(t, strings.Replace(file, exampleKeyFile, filepath.Join(t.TempDir(), "keys"), 1))
	if err == nil || !strings.Contains(err.Error(), "run: anode config keys > ") {
		t.Errorf("without the key file: %v", err)
	}
}
