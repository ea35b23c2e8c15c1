package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
)

func TestEncryption(t *testing.T) {
	keys := "key-file: " + write(t, "keys", goodKeys) + "\n"
	for line, want := range map[string]string{
		"": "off", "encryption: off": "off", "encryption: no": "off", "encryption: on": "on", "encryption: true": "on", "encryption: 'Required'": "required",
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

// Scripts that were written for an example without keys work, or learn what to do.
func TestScriptsAroundTheExample(t *testing.T) {
	file, err := Example([]string{"h1", "h2", "h3"}, 4)
	if err != nil {
		t.Fatal(err)
	}
	own := "key-file: " + write(t, "keys", goodKeys) + "\n"
	for _, text := range []string{file + own, own + file} {
		s, err := LoadNode(write(t, "anode.yaml", text), nil)
		if err != nil || s.Server.Keys.Open() || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "key-file is set twice") {
			t.Errorf("with a line of its own: %q, %v", s.Warnings, err)
		}
	}
	if _, err := load(t, good+own+own); err == nil {
		t.Error("two lines that are not from the example are accepted")
	}
	_, err = load(t, strings.Replace(file, exampleKeyFile, filepath.Join(t.TempDir(), "keys"), 1))
	if err == nil || !strings.Contains(err.Error(), "run: anode config keys > ") {
		t.Errorf("without the key file: %v", err)
	}
}
