//go:build compat && linux

package upgrade

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// set is a set of names, or of things that a build offers.
type set map[string]bool

// tags are the names in the struct tags of a source tree. They cover what a run shows only by
// chance, such as a field that is left out while it is empty.
type tags struct {
	fields, optional, maps set // of JSON
	metrics, configKeys    set
}

var (
	jsonTag   = regexp.MustCompile("(map\\[string\\]\\S+ +)?`json:\"(\\w+)(,omit)?")
	metricTag = regexp.MustCompile(`metric:"(\w+)|describe\("(\w+)`)
	configTag = regexp.MustCompile(`(?:mapstructure|yaml):"([a-z-]+)`)
)

// readTags reads the code that goes into the binary of a build.
func readTags(t *testing.T, b build) tags {
	all := tags{set{}, set{}, set{}, set{}, set{}}
	for _, dir := range []string{"cmd/anode", "bench/runner", "redis", "client", "paxos", "shard", "txn", "internal/transport"} {
		err := filepath.WalkDir(filepath.Join(b.source, dir), func(path string, _ fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) { // the last release has these packages in other folders of the list
				return nil
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, m := range jsonTag.FindAllStringSubmatch(string(source), -1) {
				all.fields[m[2]], all.maps[m[2]], all.optional[m[2]] = true, all.maps[m[2]] || m[1] != "", all.optional[m[2]] || m[3] != ""
			}
			for _, m := range metricTag.FindAllStringSubmatch(string(source), -1) {
				all.metrics["anode_"+m[1]+m[2]] = true
			}
			for _, m := range configTag.FindAllStringSubmatch(string(source), -1) {
				all.configKeys[m[1]] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// vocabulary is what a release says that it understands.
type vocabulary struct {
	tags
	// flags has the flags of each command, such as "config check". Choices are --output=json.
	flags     map[string][]string
	variables set
	// examples are the lines of the example of a configuration file.
	examples []string
}

var (
	flagInHelp     = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?(--[a-z-]+)(?: (\w+(?:\|\w+)+))?`)
	variableInHelp = regexp.MustCompile(`ANODE_[A-Z_]*[A-Z]`)
	keyInExample   = regexp.MustCompile(`(?m)^(?:# )?([a-z-]+): +([^#\n]*[^# \n])`)
)

// readVocabulary asks the binary of a release for its help, its completions and its example.
func (c *cluster) readVocabulary(old build) *vocabulary {
	v := &vocabulary{tags: readTags(c.t, old), flags: map[string][]string{}, variables: set{}}
	var walk func(command []string)
	walk = func(command []string) {
		help, ok := c.help(old, command)
		if !ok {
			return // a completion that is an argument
		}
		flags := []string{}
		_, section, _ := strings.Cut(help, "\nFlags:\n")
		for _, m := range flagInHelp.FindAllStringSubmatch(section, -1) {
			flags = append(flags, m[2])
			if m[1] != "" {
				flags = append(flags, m[1])
			}
			for choice := range strings.FieldsFuncSeq(m[3], func(r rune) bool { return r == '|' }) {
				flags = append(flags, m[2]+"="+choice)
			}
		}
		v.flags[strings.Join(command, " ")] = flags
		for _, name := range variableInHelp.FindAllString(help, -1) {
			v.variables[name] = true
		}
		for line := range strings.Lines(c.run(old, slices.Concat([]string{"__complete"}, command, []string{""})...)) {
			if word := strings.Fields(line)[0]; word[0] >= 'a' && word != "help" {
				walk(append(slices.Clone(command), word))
			}
		}
	}
	walk(nil)
	for _, m := range keyInExample.FindAllStringSubmatch(c.run(old, "config", "example"), -1) {
		v.configKeys[m[1]] = true
		v.examples = append(v.examples, m[1]+": "+m[2])
	}
	for key := range v.configKeys {
		v.variables["ANODE_"+strings.ToUpper(strings.ReplaceAll(key, "-", "_"))] = true
	}
	return v
}

// help returns the help of a command, and whether there is such a command.
func (c *cluster) help(b build, command []string) (string, bool) {
	help, _, exit := c.try(b, append(slices.Clone(command), "--help")...)
	usage := regexp.MustCompile(`Usage:\n  ` + strings.Join(append([]string{"anode"}, command...), " ") + `[ \n]`)
	return help, exit == 0 && usage.MatchString(help)
}
