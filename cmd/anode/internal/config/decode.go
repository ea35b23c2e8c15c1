package config

import (
	"errors"
	"fmt"
	"math/big"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
)

// Types of settings. The type of a field decides how its value is read.
type (
	// keyword is one of a few words, in any case.
	keyword string
	// onOff is a keyword for which truth values stand.
	onOff string
	// listener is an address, or "off".
	listener string
	// filePath is the name of a file, and dataPath that of a data directory.
	filePath string
	dataPath string
	// byteCount is a size that messages show without a unit.
	byteCount int
	// addresses is a list, or a text with commas.
	addresses []string
)

// decode reads the fields of out, a pointer to a struct, that have a key as their tag.
func (s *source) decode(out any) {
	for field, v := range reflect.ValueOf(out).Elem().Fields() {
		if key := field.Tag.Get("key"); key != "" {
			s.read(key, v.Addr().Interface())
		}
	}
}

// read reads a setting into the variable that to points at. If the setting is left out, the
// variable keeps its value. A value that cannot be read is reported.
func (s *source) read(key string, to any) {
	switch n := s.lookUp(key); {
	case n == nil:
	case !isNull(n):
		s.set(key, n, to)
	case key == "encryption": // the default would send in plaintext
		s.add("encryption has no value: write off, on or required")
	case key == "shards": // the default can cost data
		s.add("%s has no value: write one, or remove the line", key)
	default:
		s.warn("%s has no value, and the default applies: write one, or remove the line", key)
	}
}

// set reads a value into the variable that to points at.
func (s *source) set(key string, n *yaml.Node, to any) {
	var err error
	switch to := to.(type) {
	case *[]Node:
		err = setList(s, key, n, to)
	case *[][]string:
		err = setList(s, key, n, to)
	case *[]string:
		err = setList(s, key, n, to)
	case *Node:
		err = s.setNode(key, n, to)
	case *addresses:
		items := []string{n.Value}
		if n.Kind != yaml.ScalarNode {
			err = setList(s, key, n, &items)
		}
		for _, item := range items {
			*to = append(*to, parse.List(item)...)
		}
	default:
		if n.Kind != yaml.ScalarNode {
			err = errors.New("write one value; one with brackets or braces needs quotes")
		} else {
			err = setScalar(key, n, to)
		}
	}
	if err != nil {
		s.add("'%s' is %s: %w", key, shown(n), err)
	}
}

// shown returns a value for a message.
func shown(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.Kind == yaml.MappingNode:
		return "a map"
	case n.Value == "" || n.Value != strings.TrimSpace(n.Value) || strconv.Quote(n.Value) != `"`+n.Value+`"`:
		return strconv.Quote(n.Value)
	}
	return n.Value
}

func setList[T any](s *source, key string, n *yaml.Node, to *[]T) error {
	if n.Kind != yaml.SequenceNode {
		return errors.New("write a list, in the file")
	}
	*to = make([]T, len(n.Content))
	for i, item := range n.Content {
		if item = resolved(item); !isNull(item) {
			s.set(fmt.Sprintf("%s[%d]", key, i), item, &(*to)[i])
		}
	}
	return nil
}

func (s *source) setNode(key string, n *yaml.Node, to *Node) error {
	if n.Kind != yaml.MappingNode {
		s.add("'%s' expected a map, as in {name: a, host: 10.0.0.1, port: 7000}, and is %s", key, shown(n))
		return nil
	}
	index, _ := strconv.Atoi(strings.Trim(key, "nodes[]"))
	values, err := s.mapping(n, fmt.Sprintf("of node number %d ", index+1), []string{"name", "host", "port"})
	for field, v := range reflect.ValueOf(to).Elem().Fields() {
		if name := field.Tag.Get("key"); values[name] != nil && !isNull(values[name]) {
			s.set(key+"."+name, values[name], v.Addr().Interface())
		}
	}
	if host, err := parse.Host(to.Host); err == nil { // checkHosts reports the others
		to.Host = host
	}
	return err
}

func setScalar(key string, n *yaml.Node, to any) error {
	text, err := scalarText(n, to)
	if err != nil {
		return err
	}
	var number int64
	switch to := to.(type) {
	case *string:
		*to = text
	case *keyword:
		*to = keyword(strings.ToLower(parse.Word(text)))
	case *onOff:
		*to = onOff(strings.ToLower(parse.Word(text)))
		if word, err := parse.Choice(text, "on", "off"); err == nil {
			*to = onOff(word)
		}
	case *wire.Encryption:
		*to, err = parseEncryption(text)
	case *listener:
		if *to = listener(parse.Word(text)); parse.Off(text) {
			*to = AdminOff
		}
	case *filePath:
		text, err = parse.Path(text)
		*to = filePath(text)
	case *dataPath:
		text, err = readDataPath(text)
		*to = dataPath(text)
	case *bool:
		*to, err = parse.Bool(text)
	case *uint64:
		*to, err = parse.Uint(text)
	case *int:
		if _, err = parse.Uint(text); err == nil {
			number, err = parse.Int(text)
		}
		*to = int(number)
	case *byteCount:
		number, err = parse.Size(text)
		*to = byteCount(number)
	case *size:
		number, err = parse.Size(text)
		*to = size(number)
	case *ppm:
		*to, err = parsePPM(text)
	case *time.Duration:
		if key == "lease" && parse.Off(text) {
			text = "0"
		}
		*to, err = parse.Duration(text)
	default:
		panic(fmt.Sprintf("config: %s has the unknown type %T", key, to))
	}
	return err
}

// scalarText returns the text of a value. YAML has more forms of numbers than package parse, and
// Helm writes a million as 1e+06. A number that YAML and people read differently is refused.
func scalarText(n *yaml.Node, to any) (string, error) {
	if !strings.HasPrefix(n.ShortTag(), "!!") {
		return "", fmt.Errorf("the YAML tag %s has no meaning here: write the value itself", n.Tag)
	}
	var value any
	_ = n.Decode(&value) // without a value, the text counts
	var byYAML string
	switch value := value.(type) {
	case string:
		return value, nil
	case int, int64, uint64:
		byYAML = fmt.Sprint(value)
	case float64:
		if strings.ContainsAny(n.Value, "eE") && value < 1<<53 && isNumber(to) {
			return strconv.FormatFloat(value, 'f', -1, 64), nil
		}
	}
	if byYAML == "" || byYAML == n.Value {
		return n.Value, nil
	}
	switch to.(type) {
	case *string, *filePath, *dataPath:
		return "", fmt.Errorf("YAML reads it as the number %s: put it in quotes or, if the cluster has run with this file, write %[1]s", byYAML)
	}
	if !isNumber(to) {
		return n.Value, nil
	}
	byPeople, err := parse.Uint(strings.ReplaceAll(n.Value, "_", ""))
	if err == nil && strconv.FormatUint(byPeople, 10) != byYAML {
		return "", fmt.Errorf("YAML reads it as %s: write %d or, if the cluster has run with this file, %[1]s", byYAML, byPeople)
	}
	return byYAML, nil
}

// isNumber reports whether to points at a whole number.
func isNumber(to any) bool {
	switch to.(type) {
	case *int, *uint64, *byteCount, *size:
		return true
	}
	return false
}

// readDataPath reads the path of a data directory. One that has data stays where it is, whatever
// its name is.
func readDataPath(text string) (string, error) {
	if hasData(text) {
		return text, nil
	}
	return parse.NewPath(text)
}

func hasData(dir string) bool {
	shards, err := storedShards(dir)
	_, absent := os.Lstat(dir)
	return len(shards) > 0 || errors.Is(err, os.ErrPermission) && absent == nil
}

// ppm is a ratio in parts per million.
type ppm int

func (p ppm) String() string { return strconv.Itoa(int(p)) + "ppm" }

var decimal = regexp.MustCompile(`^\d{1,9}(\.\d{1,9})? *$`)

// parsePPM reads "2000ppm" or "0.2%".
func parsePPM(text string) (ppm, error) {
	text = strings.ToLower(parse.Word(text))
	number, unit := strings.TrimSuffix(text, "ppm"), int64(1)
	if percent, ok := strings.CutSuffix(text, "%"); ok {
		number, unit = percent, 10_000
	}
	if number != text && decimal.MatchString(number) {
		n, _ := new(big.Rat).SetString(strings.TrimSpace(number)) // it has the form of one
		if n.Mul(n, big.NewRat(unit, 1)); n.IsInt() && n.Num().BitLen() < 31 {
			return ppm(n.Num().Int64()), nil
		}
	}
	return 0, errors.New("write whole parts per million, such as 2000ppm, or percent, such as 0.2%")
}

// size is a number of bytes.
type size int64

func (s size) String() string {
	for _, unit := range []string{"GiB", "MiB", "GB", "MB"} {
		if bytes, _ := parse.Size("1" + unit); s != 0 && int64(s)%bytes == 0 {
			return strconv.FormatInt(int64(s)/bytes, 10) + unit
		}
	}
	return strconv.FormatInt(int64(s), 10)
}
