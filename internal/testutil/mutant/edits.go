package mutant

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// EditsFile is the file of edits of a package, in the package's directory.
const EditsFile = "testdata/mutants.txt"

// An Entry of a file of edits describes mutants and lists the edits that make them.
type Entry struct {
	Mutants []Mutant
	Edits   []Edit
}

// A Mutant has a name and the rule that it breaks.
type Mutant struct{ Name, Rule string }

// An Edit replaces lines of one source file.
type Edit struct {
	File    string   // below the package's directory
	Was, Is []string // lines without their ends
	At      string   // where the edit is defined, for messages
}

var (
	description = regexp.MustCompile(`^([a-z0-9-]+): (.+)$`)
	sourceFile  = regexp.MustCompile(`^[\w./-]+\.[a-z]+$`)
	asked       = regexp.MustCompile(`mutant\.On\("([^"]+)"\)`)
)

// ReadEdits reads a file of edits, whose format the package's documentation describes.
func ReadEdits(path string) ([]Entry, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var entries []Entry
	var entry *Entry // nil between two entries
	var edit *Edit   // nil outside of an edit
	for i, line := range strings.Split(string(text), "\n") {
		at := fmt.Sprintf("%s:%d", path, i+1)
		switch m := description.FindStringSubmatch(line); {
		case line == "":
			edit = nil
		case line[0] == '#':
		case edit != nil && strings.ContainsRune(" -+", rune(line[0])):
			if line[0] != '+' {
				edit.Was = append(edit.Was, line[1:])
			}
			if line[0] != '-' {
				edit.Is = append(edit.Is, line[1:])
			}
		case line[0] == ' ' && entry != nil && len(entry.Edits) == 0:
			last := &entry.Mutants[len(entry.Mutants)-1]
			last.Rule += " " + strings.TrimSpace(line)
		case m != nil:
			if entry == nil || len(entry.Edits) > 0 {
				entries = append(entries, Entry{})
				entry = &entries[len(entries)-1]
			}
			entry.Mutants = append(entry.Mutants, Mutant{m[1], m[2]})
		case sourceFile.MatchString(line) && entry != nil:
			entry.Edits = append(entry.Edits, Edit{File: line, At: at})
			edit = &entry.Edits[len(entry.Edits)-1]
		default:
			return nil, fmt.Errorf("%s: neither a mutant, a file nor a line of an edit: %s", at, line)
		}
	}
	for _, e := range entries {
		if len(e.Edits) == 0 {
			return nil, fmt.Errorf("%s: %s has no edits", path, e.Mutants[0].Name)
		}
		if err := e.check(); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// check compares the mutants that an entry describes with those that its edits of Go sources ask
// for.
func (e *Entry) check() error {
	var described, switched []string
	for _, m := range e.Mutants {
		described = append(described, m.Name)
	}
	for _, edit := range e.Edits {
		if filepath.Ext(edit.File) != ".go" {
			return nil
		}
		for _, m := range asked.FindAllStringSubmatch(strings.Join(edit.Is, "\n"), -1) {
			switched = append(switched, m[1])
		}
	}
	slices.Sort(described)
	slices.Sort(switched)
	if switched = slices.Compact(switched); !slices.Equal(described, switched) {
		return fmt.Errorf("%s: the entry describes %q, and its edits ask for %q", e.Edits[0].At, described, switched)
	}
	return nil
}

// A splice replaces n lines from one on.
type splice struct {
	from, n int
	lines   []string
	at      string
}

// Apply returns the source with the edits made.
func Apply(source []byte, edits ...Edit) ([]byte, error) {
	lines := strings.Split(string(source), "\n")
	var splices []splice
	for _, e := range edits {
		s, err := e.splice(lines)
		if err != nil {
			return nil, err
		}
		splices = append(splices, s)
	}
	slices.SortStableFunc(splices, func(a, b splice) int { return a.from - b.from })
	var out []string
	next := 0
	for i, s := range splices {
		if i > 0 && (s.from < next || s.from == splices[i-1].from) {
			return nil, fmt.Errorf("%s: changes the same lines as the edit at %s: make them one edit", s.at, splices[i-1].at)
		}
		out = append(append(out, lines[next:s.from]...), s.lines...)
		next = s.from + s.n
	}
	return []byte(strings.Join(append(out, lines[next:]...), "\n")), nil
}

// splice finds the lines that the edit replaces, without those that it only names to find the
// place. They must occur once. Their indentation does not matter.
func (e Edit) splice(lines []string) (splice, error) {
	same := func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
	var found []int
	for i := range len(lines) - len(e.Was) + 1 {
		if len(e.Was) > 0 && slices.EqualFunc(lines[i:i+len(e.Was)], e.Was, same) {
			found = append(found, i)
		}
	}
	if len(found) != 1 {
		return splice{}, fmt.Errorf("%s: stale edit: %s has these lines %d times, not once:\n%s", e.At, e.File, len(found), strings.Join(e.Was, "\n"))
	}
	was, is, from := e.Was, e.Is, found[0]
	for len(was) > 0 && len(is) > 0 && was[0] == is[0] {
		was, is, from = was[1:], is[1:], from+1
	}
	for len(was) > 0 && len(is) > 0 && was[len(was)-1] == is[len(is)-1] {
		was, is = was[:len(was)-1], is[:len(is)-1]
	}
	return splice{from, len(was), is, e.At}, nil
}

// Packages returns the directories below root that have a file of edits.
func Packages(root string) (dirs []string, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && strings.HasPrefix(d.Name(), "."):
			return filepath.SkipDir
		case strings.HasSuffix(path, "/"+EditsFile):
			dirs = append(dirs, strings.TrimSuffix(path, "/"+EditsFile))
		}
		return nil
	})
	return dirs, err
}

// ApplyAll returns the edited Go sources of the package in dir, by their paths. All mutants are in
// them, each behind its switch. Of other sources it only checks that the edits fit.
func ApplyAll(dir string) (map[string][]byte, error) {
	entries, err := ReadEdits(filepath.Join(dir, EditsFile))
	if err != nil {
		return nil, err
	}
	edits := map[string][]Edit{}
	for _, entry := range entries {
		for _, e := range entry.Edits {
			path := filepath.Join(dir, e.File)
			if filepath.Ext(path) == ".go" {
				edits[path] = append(edits[path], e)
			} else if _, err := applyTo(path, e); err != nil {
				return nil, err
			}
		}
	}
	edited := map[string][]byte{}
	for path, list := range edits {
		source, err := applyTo(path, list...)
		if err != nil {
			return nil, err
		}
		edited[path] = importSwitch(source)
	}
	return edited, nil
}

func applyTo(path string, edits ...Edit) ([]byte, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", edits[0].At, err)
	}
	return Apply(source, edits...)
}

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// importSwitch adds the import of this package where it is missing, on a line that exists.
func importSwitch(source []byte) []byte {
	const path = `"github.com/anodekv/anode/internal/testutil/mutant"`
	clause := packageClause.FindIndex(source)
	if clause == nil || bytes.Contains(source, []byte(path)) {
		return source
	}
	return slices.Concat(source[:clause[1]], []byte("; import "+path), source[clause[1]:])
}
