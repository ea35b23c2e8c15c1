package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// step is a command on a page, and the output that the page shows.
type step struct{ command, prints string }

// console returns the commands of a section: the lines that begin with "$ " in blocks marked as
// console, and the output below them.
func console(t *testing.T, page, section string) (steps []step) {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, text, found := strings.Cut(string(b), "\n## "+section+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, section)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	for i, block := range strings.Split(text, "```") {
		if i%2 == 0 || !strings.HasPrefix(block, "console\n") {
			continue
		}
		for _, line := range strings.SplitAfter(strings.TrimPrefix(block, "console\n"), "\n") {
			if command, ok := strings.CutPrefix(strings.TrimLeft(line, " "), "$ "); ok { // blocks in lists are indented
				steps = append(steps, step{command: strings.TrimSpace(command)})
			} else if len(steps) > 0 {
				steps[len(steps)-1].prints += line
			}
		}
	}
	return steps
}

// The commands of docs/tutorial.md print exactly what the page shows, except for addresses and for
// what it shows as "…".
func TestTutorial(t *testing.T) {
	t.Parallel()
	steps := console(t, "../../docs/tutorial.md", "The command line")
	if len(steps) < 10 || !strings.HasPrefix(steps[0].command, "make build") || !strings.HasPrefix(steps[1].command, "bin/anode demo --listen 127.0.0.1:7000") {
		t.Fatalf("the tutorial does not begin with a cluster: %+v", steps)
	}
	host, dir := loopback(), t.TempDir()
	here := strings.NewReplacer("127.0.0.1", host, "bin/anode", binary)
	_, line := standing(t, append(strings.Fields(here.Replace(steps[1].command))[2:], "--admin", host+":7070")...)
	if want := here.Replace(steps[1].prints); !alike(line, want) {
		t.Errorf("the cluster prints %q, and the page shows %q", line, want)
	}
	follow(t, steps[2:], host, dir)
}

// follow runs the commands of a page in a directory, for a cluster at a host.
func follow(t *testing.T, steps []step, host, dir string, env ...string) {
	t.Helper()
	here := strings.NewReplacer("127.0.0.1", host, "bin/anode", binary)
	for _, s := range steps {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", here.Replace(s.command))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "ANODE_SERVERS="+host+":7000", "ANODE_ADMIN="+host+":7070", "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		cmd.Env = append(cmd.Env, env...)
		out, _ := cmd.CombinedOutput() // the output is compared
		if want := here.Replace(s.prints); !alike(string(out), want) {
			t.Errorf("$ %s\nprints\n%s\nand the page shows\n%s", s.command, out, want)
		}
	}
}

// Each code block of the tutorial is run: by TestTutorial, by TestManualOfAccess, by .ci/compose,
// or by TestSlowTutorialUnderLoad.
func TestTutorialHasNoOtherCommands(t *testing.T) {
	b, err := os.ReadFile("../../docs/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	begins := map[string]string{
		"The command line":     "console\n$ ",
		"Users and encryption": "console\n$ ",
		"Three containers":     "\nmake image && docker-compose up -d\n",
		"A test under load":    "console\n$ ",
	}
	for _, section := range strings.Split(string(b), "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		for i, block := range strings.Split(section, "```") {
			if want, ok := begins[title]; i%2 == 1 && (!ok || !strings.HasPrefix(block, want)) {
				t.Errorf("no test runs this block of %q:\n%s", title, block)
			}
		}
	}
}

// alike compares line by line. In want, "…" matches the rest of a line, and all further lines if it
// is alone.
func alike(got, want string) bool {
	lines := strings.Split(got, "\n")
	for i, w := range strings.Split(want, "\n") {
		if w == "…" {
			return true
		}
		if i >= len(lines) {
			return false
		}
		if head, open := strings.CutSuffix(w, "…"); open && strings.HasPrefix(lines[i], head) {
			continue
		}
		if lines[i] != w {
			return false
		}
	}
	return len(lines) == strings.Count(want, "\n")+1
}

// The commands of docs/install.md create a configuration file and keys with which nodes and
// clients work.
func TestOperationsConfiguration(t *testing.T) {
	dir, ran := t.TempDir(), 0
	if err := os.Symlink(binary, filepath.Join(dir, "anode")); err != nil {
		t.Fatal(err)
	}
	here := strings.NewReplacer("/etc/anode/", dir+"/")
	for _, section := range []string{"Configure", "Connect clients"} {
		for _, s := range console(t, "../../docs/install.md", section) {
			// The other commands need root or a cluster.
			name, _, _ := strings.Cut(strings.TrimPrefix(s.command, "(umask 077; "), " ")
			if name != "anode" && name != "grep" || strings.Contains(s.command, "greeting") {
				continue
			}
			ran++
			cmd := exec.CommandContext(t.Context(), "bash", "-euc", here.Replace(s.command))
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", s.command, err, out)
			}
			if file := filepath.Join(dir, "anode.yaml"); strings.Contains(s.command, "config example") {
				b, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, []byte(here.Replace(string(b))), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if ran < 4 {
		t.Errorf("the page has only %d commands that need no cluster", ran)
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		want := fmt.Sprintf("{\"encryption\":\"required\",\"keys\":true,\"node\":%q,\"nodes\":3,\"shards\":8}\n", node)
		if out, errs, exit := run(t, "config", "check", "--node", node, "-o", "json", filepath.Join(dir, "anode.yaml")); exit != 0 || out != want {
			t.Errorf("%s: %d, %q, %q", node, exit, out, errs)
		}
	}
	out, errs, exit := run(t, "get", "k", "--key-file", filepath.Join(dir, "client-keys"), "--timeout", "100ms")
	if exit != 1 || !strings.Contains(errs, "cannot connect to ") {
		t.Errorf("the client cannot read its key file: %d, %q, %q", exit, out, errs)
	}
}

func TestAlike(t *testing.T) {
	for _, c := range []struct {
		got, want string
		alike     bool
	}{
		{"a\n", "a\n", true}, {"a\n", "b\n", false}, {"a\nb\n", "a\n", false}, {"a\n", "a\nb\n", false},
		{"a 5\n", "a …\n", true}, {"b 5\n", "a …\n", false}, {"a\nb\nc\n", "a\n…\n", true}, {"", "", true}, {"a\n", "", false},
	} {
		if got := alike(c.got, c.want); got != c.alike {
			t.Errorf("%s", fmt.Sprintf("%q, %q: %v", c.got, c.want, got))
		}
	}
}
