package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/anodekv/anode/shard/server"
)

// with returns the good file with a data directory below the working directory, and one change.
// Without old, the change is added at the end.
func with(old, other string) string {
	file := strings.Replace(good, "/var/lib/anode", "data", 1)
	if old == "" {
		return file + other + "\n"
	}
	return strings.Replace(file, old, other, 1)
}

// ran leaves what a node leaves in its data directory.
func ran(t *testing.T, dir string, shard int) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("promise-", shard)), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func mustLoad(t *testing.T, file string) Settings {
	t.Helper()
	s, err := LoadNode(write(t, "anode.yaml", file), nil)
	if err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	s.file = File{} // it has the values as they are written
	return s
}

func wantWarning(t *testing.T, s Settings, want string) {
	t.Helper()
	if len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], want) {
		t.Errorf("warnings %q, want %s", s.Warnings, want)
	}
}

// Each spelling means the same as the plain one, in the file and in a variable.
func TestSpellings(t *testing.T) {
	t.Chdir(t.TempDir())
	for plain, spellings := range map[string][]string{
		"memory-limit: 2147483648": {"2Gi", "2 GiB", "2g"},
		"session-timeout: 24h":     {"1d", "23h60m"},
		"lease: 0s":                {"0", "off", "false"},
		"offload: off":             {"false", "OFF", "no"},
		"offload: on":              {"true", "Yes"},
		"durability: sync":         {"SYNC", "'sync' "},
		"commit: log":              {"Log"},
		"batch-bytes: 16384":       {"16KiB", "16k"},
		"window: 1000":             {"+1000", `"01000"`},
		"admin: off":               {"false", "no", "OFF", "none"},
		"admin: 127.0.0.1:80":      {"http://127.0.0.1:80/"},
		"redis: 127.0.0.1:6379":    {"redis://127.0.0.1:6379"},
		"admin-pprof: true":        {"yes", "on", "TRUE", "1"},
		"clock-drift: 500ppm":      {"500 PPM", "0.05 %"},
	} {
		key, _, _ := strings.Cut(plain, ":")
		want := mustLoad(t, with("", plain))
		for _, spelling := range spellings {
			if got := mustLoad(t, with("", key+": "+spelling)); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %s: %+v", key, spelling, got)
			}
			t.Setenv(variableOf(key), spelling+"\r")
			if got := mustLoad(t, with("", "")); !reflect.DeepEqual(got, want) {
				t.Errorf("%s=%s: %+v", variableOf(key), spelling, got)
			}
			t.Setenv(variableOf(key), "")
		}
	}
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	file := with("", "")
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + file)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	want := mustLoad(t, file)
	for _, saved := range []string{
		"\ufeff" + strings.ReplaceAll(file, "\n", " \t\r\n"), string(wide), "---\n" + file + "---\n# the end\n", file + "...\n",
		with("shards:", "SHARDS:\t"), with("name: b", "Name: b"), with("10.0.0.2", `" 10.0.0.2 "`), with("shards: 4", "shards: 04"),
		with("port: 7000", "port: 7_000"), with("port: 7000", "port: 0x1b58"), with("port: 7000", "port: 7e+03"),
		strings.Replace(with("- {name: a", "- &a {name: a"), "10.0.0.3, port: 7000", "10.0.0.3, <<: *a", 1),
	} {
		if got := mustLoad(t, saved); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v", saved, got)
		}
	}
}

// A node cannot run with these, so they are refused whether it has data or not.
func TestWhatNoNodeRunsWith(t *testing.T) {
	t.Chdir(t.TempDir())
	ran(t, "data", 0)
	for file, want := range map[string]string{
		with("10.0.0.1", `"::1"`):                    "addresses of one family",
		with("10.0.0.1", "fe80::1%eth0"):             "link-local",
		with("10.0.0.1", "http://10.0.0.1"):          "this is a URL",
		with("10.0.0.1", "10.0.0.1:7000"):            "a host has no port",
		with("", "admin: 10.0.0.1:7001"):             `shard 0 of node "a" listens at that port`,
		with("", "admin: :7000"):                     `node "a" listens at that port`,
		with("", "redis: localhost:7070"):            "admin listens at that port",
		with("", "admin: a:1,b:1"):                   "only one address",
		with(": data", ": data/promise-0"):           "that is a file",
		with(": data", ": $ANODE_IS_NOT_SET/data"):   "write the full path",
		"```yaml\n" + good:                           "line 1 belongs to a page of Markdown",
		with("", "stop-wait: 60"):                    "a number and a unit",
		with("", "memory-limit: 1,5G"):               "such as 500MB or 2GiB",
		with("  - {name: b", "\t- {name: b"):         "line 7 is indented with a tab",
		with("shards: 4", "shards:4"):                "line 4 lacks a space after the colon",
		with("shards: 4", "shards = 4"):              "line 4 has =",
		with("", "admin: [::1]:7070"):                "put the value in quotes",
		with("10.0.0.1", "::1"):                      "put the value in quotes",
		with("", "# M\xfcller"):                      "line 9 is not UTF-8",
		with("host: 10.0.0.2", "host:10.0.0.2"):      "write a space after the colon",
		with("shards: 4", "shards: 4096") + longName: "use fewer shards or shorter names",
	} {
		if _, err := load(t, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s\n%s", err, want, file)
		}
	}
}

var longName = "  - {name: " + strings.Repeat("d", 30) + ", host: 10.0.0.4, port: 7000}\n"

// These could be read in two ways, so a node refuses them whether it has data or not.
func TestDoubtfulValuesAreRefused(t *testing.T) {
	for file, why := range map[string]string{
		with("shards: 4", "shards: 010"):     "'shards' is 010: YAML reads it as 8: write 10 or, if the cluster has run with this file, 8",
		with("cluster: 1", "cluster: 0_100"): "YAML reads it as 64",
		with("cluster: 1", "cluster: 1.000"): "in decimal digits",
		with("port: 7000", "port: 07000"):    "YAML reads it as 3584",
		with("name: b", "name: 02"):          "YAML reads it as the number 2",
		with("", "---\ndurability: sync"):    "a second YAML document begins in line 9",
		with("", "---\n]"):                   "after the end of the first YAML document",
		with("", "Shards: 2"):                "is set twice",
		with("shards: 4", "shards:"):         "shards has no value",
		with("", "admin.pprof: true"):        "keys have no points",
		with(": data", ": !env data"):        "the YAML tag !env",
		with("10.0.0.2", "http://b"):         "this is a URL",
		with("10.0.0.2", "010.0.0.2"):        "leading zeros",
		with("10.0.0.2", "fd00::2"):          "host 10.0.0.1 is IPv4 and host fd00::2 is IPv6",
		with("10.0.0.2", "0.0.0.0"):          "at which the other nodes reach it",

		strings.NewReplacer("10.0.0.1", "h", "10.0.0.2", "H.").Replace(with("", "")): "both listen at h:7000",
	} {
		t.Chdir(t.TempDir())
		for _, node := range []string{"a new node", "a node with data"} {
			if _, err := load(t, file); err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%s: %v, want %s", node, err, why)
			}
			ran(t, "data", 0)
		}
	}
	for _, file := range []string{with("port: 7000", "port: 07000"), "timeout: 1s\n---\nservers: a:1\n"} {
		if c, err := LoadClient(write(t, "client.yaml", file), nil); err == nil {
			t.Errorf("a command takes the servers %v from\n%s", c.Servers, file)
		}
	}
}

// Such a path never names a new directory, even if an empty one has that name.
func TestADataDirectoryStaysWhereItIs(t *testing.T) {
	for _, written := range []string{"~/anode", "$HOME/anode", "${HOME}/anode", "~ann/anode", "a$$b", "anode\r", `"anode"`} {
		t.Chdir(t.TempDir())
		t.Setenv("ANODE_DATA_DIR", written)
		if err := os.MkdirAll(written, 0o700); err != nil {
			t.Fatal(err)
		}
		c, err := load(t, good)
		if err == nil && c.DataDir != "anode" || err != nil && !strings.Contains(err.Error(), "write the full path") {
			t.Errorf("a new node reads %q as %q: %v", written, c.DataDir, err)
		}
		ran(t, written, 0)
		if s := mustLoad(t, good); s.Server.DataDir != written {
			t.Errorf("a node leaves %q for %q", written, s.Server.DataDir)
		}
	}
}

func TestWarnings(t *testing.T) {
	wantWarning(t, mustLoad(t, with("", "memory-limit:")), "memory-limit has no value")
	wantWarning(t, mustLoad(t, with("10.0.0.1", "127.0.0.1")), "only if they run on one host")
	keys := write(t, "keys", goodKeys+`redis-password: "sixteen characters"`)
	wantWarning(t, mustLoad(t, with("", "key-file: "+keys)), "the whole rest of the line is the password")
	t.Setenv("ANODE_ADMIN_PORT", "tcp://10.1.2.3:7070")
	t.Setenv("ANODE_DURABILTY", "async")
	s := mustLoad(t, good)
	if wantWarning(t, s, "do you mean ANODE_DURABILITY?"); s.Server.Durability != server.Sync {
		t.Errorf("%+v", s)
	}
}

func TestKeyFilesAsPeopleWriteThem(t *testing.T) {
	want := mustLoad(t, with("", "key-file: "+write(t, "keys", goodKeys)))
	for _, form := range []string{
		"\ufeffreplica: %s\r\nclient: %s\r\n", "replica: %s\rclient: %s", "---\nReplica:\t'%s' # new\nCLIENT: \"%s\"", "replica=%s\nclient = 0x%s",
	} {
		keys := write(t, "keys", fmt.Sprintf(form, strings.ToUpper(replicaHex), clientHex))
		if got := mustLoad(t, with("", "key-file: "+keys)); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v", form, got)
		}
	}
}
