package config

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/anodekv/anode/cmd/anode/internal/words"
	"github.com/anodekv/anode/internal/parse"
)

// source has the settings of a file, of the environment and of flags, as they are written. Flags
// override variables, and variables override the file.
type source struct {
	file map[string]*yaml.Node
	// layers decides which value counts. It converts none: its own reading of the file would turn
	// 010 into 8 before anybody could object.
	layers *viper.Viper
	findings
}

// newSource reads a file, unless path is empty. known are the keys that it may have.
func newSource(path string, flags map[string]string, known []string) (*source, error) {
	s := &source{layers: viper.New()}
	for key, value := range flags {
		s.layers.Set(key, value)
	}
	if path == "" {
		return s, nil
	}
	name, err := parse.Path(path)
	var b []byte
	if err == nil {
		b, err = parse.ReadFile(name, maxFileBytes)
	}
	var root *yaml.Node
	if err == nil {
		root, err = s.parse(b)
	}
	if err == nil {
		err = checkShape(root)
	}
	if err == nil {
		s.file, err = s.mapping(root, "", known)
	}
	if err != nil {
		return nil, fmt.Errorf("config %s: %w", path, err)
	}
	return s, nil
}

// tabBeforeNothing matches tabs on an empty line or before a comment, which the parser refuses.
var tabBeforeNothing = regexp.MustCompile(`(?m)^ *\t[ \t]*(#|\r?$)`)

// parse returns the first document of a file.
func (s *source) parse(file []byte) (*yaml.Node, error) {
	text, err := parse.Text(file)
	if err != nil {
		return nil, err
	}
	d := yaml.NewDecoder(strings.NewReader(tabBeforeNothing.ReplaceAllString(text, "$1")))
	first := new(yaml.Node)
	if err := d.Decode(first); err != nil && !errors.Is(err, io.EOF) {
		return nil, explainSyntax(text, err)
	}
	for {
		var next yaml.Node
		err := d.Decode(&next)
		switch {
		case errors.Is(err, io.EOF):
			return first, nil
		case err != nil:
			s.add("there is more text after the end of the first YAML document (%w): remove it, or the --- before it", err)
		case isNull(next.Content[0]):
			continue
		default:
			s.add("a second YAML document begins in line %d: remove the ---, so that all settings are in one", next.Line)
		}
		return first, nil
	}
}

// syntaxHints name the usual causes of syntax errors, for which the parser has only its own terms.
var syntaxHints = []struct {
	line *regexp.Regexp
	hint string
}{
	{regexp.MustCompile(`^[ -]*\t\s*[^\s#]`), "is indented with a tab: use spaces"},
	{regexp.MustCompile(`^[^#]*[\x{a0}\x{200b}\x{feff}]`), "has an invisible character, such as a no-break space: type it again"},
	{regexp.MustCompile("^ *```"), "belongs to a page of Markdown: remove it"},
	{regexp.MustCompile(`^\s*[\w-]+\s*=`), "has = after the key: write key: value"},
	{regexp.MustCompile(`^\s*[\w-]+:\S`), "lacks a space after the colon"},
	{regexp.MustCompile(`^[^#"']*\[[0-9a-fA-F:]*\]:`), "has an IPv6 address: put the value in quotes"},
	{regexp.MustCompile(`^[^#]*\{[^#]*: +\[?::`), "has an IPv6 address: put the value in quotes"},
	{regexp.MustCompile(`^[^#]*\{[^#]*\$\{`), "has a variable: variables are not replaced, so write its value"},
}

func explainSyntax(text string, err error) error {
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) {
			return fmt.Errorf("line %d is not UTF-8: save the file as UTF-8 (%w)", i+1, err)
		}
		for _, h := range syntaxHints {
			if h.line.MatchString(line) {
				return fmt.Errorf("%w\nHint: line %d %s", err, i+1, h.hint)
			}
		}
	}
	return err
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// resolved returns the value for which an alias stands.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// mapping returns the values of a mapping by their keys in lower case. It reports unknown keys.
func (s *source) mapping(n *yaml.Node, where string, known []string) (map[string]*yaml.Node, error) {
	var written map[string]yaml.Node
	if err := n.Decode(&written); err != nil {
		return nil, err
	}
	values := map[string]*yaml.Node{}
	for _, spelling := range slices.Sorted(maps.Keys(written)) {
		key, value := strings.ToLower(spelling), written[spelling]
		outer, _, dotted := strings.Cut(key, ".")
		switch meant := words.Nearest(key, known); {
		case values[key] != nil:
			s.add("the key %s%q is set twice, with and without capitals: remove one", where, key)
		case slices.Contains(known, key):
			values[key] = resolved(&value)
		case dotted && slices.Contains(known, outer):
			s.add("unknown key %s%q: keys have no points", where, key)
		case key == "redis-password" || key == "requirepass":
			s.add("unknown key %s%q: write redis-password into the key file", where, key)
		case strings.Contains(key, ":"):
			s.add("unknown key %s%q: write a space after the colon", where, key)
		case meant != "":
			s.add("unknown key %s%q: do you mean %q?", where, key, meant)
		default:
			s.add("unknown key %s%q: the keys are %s", where, key, strings.Join(known, ", "))
		}
	}
	return values, nil
}

// variableOf returns the name of the environment variable that overrides a key.
func variableOf(key string) string {
	return "ANODE_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
}

// scalar returns a flag or a variable as if it stood in the file, in quotes.
func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: text}
}

// variable returns the value of a variable, or nil. An empty variable is not set.
func variable(name string) *yaml.Node {
	if value := os.Getenv(name); parse.Word(value) != "" {
		return scalar(value)
	}
	return nil
}

// lookUp returns the value of a setting, or nil.
func (s *source) lookUp(key string) *yaml.Node {
	if !s.layers.IsSet(key) { // by a flag
		if n := s.file[key]; n != nil {
			_ = s.layers.MergeConfigMap(map[string]any{key: n}) // it never fails
		}
		if variable(variableOf(key)) != nil {
			s.layers.MustBindEnv(key, variableOf(key))
		}
	}
	switch value := s.layers.Get(key).(type) {
	case string:
		return scalar(value)
	case *yaml.Node:
		return value
	}
	return nil
}

// otherVariables matches variables that are no settings. Kubernetes sets some for each service.
var otherVariables = regexp.MustCompile(`^ANODE_(CONFIG|CLOCKS)$|_PORT($|_)|_SERVICE_`)

// checkVariables warns of variables that look like a misspelling of one of the keys. Other unknown
// variables are no mistakes, because container runtimes set some.
func (s *source) checkVariables(keys []string) {
	for _, entry := range slices.Sorted(slices.Values(os.Environ())) {
		name, _, _ := strings.Cut(entry, "=")
		rest, ours := strings.CutPrefix(name, "ANODE_")
		if !ours || otherVariables.MatchString(name) {
			continue
		}
		if meant := words.Nearest(strings.ToLower(rest), clientKeys()); slices.Contains(keys, meant) && variableOf(meant) != name {
			s.warn("the variable %s has no effect: do you mean %s?", name, variableOf(meant))
		}
	}
}
