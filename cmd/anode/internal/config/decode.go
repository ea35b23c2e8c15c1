package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/viper"

	"github.com/anodekv/anode/cmd/anode/internal/words"
)

// decode copies the settings from viper to out, a pointer to a struct. It reports unknown keys and
// values that cannot be read.
func decode(v *viper.Viper, known []string, out any) error {
	var m mistakes
	unknown(&m, "", v.AllKeys(), known)
	list, _ := v.Get("nodes").([]any)
	for i, entry := range list {
		if node, ok := entry.(map[string]any); ok {
			unknown(&m, fmt.Sprintf("of node number %d ", i+1), slices.Collect(maps.Keys(node)), []string{"name", "host", "port"})
		}
	}
	if err := v.Unmarshal(out, viper.DecodeHook(convert)); err != nil {
		m.join(cmp.Or(errors.Unwrap(err), err)) // the library wraps its mistakes in a headline
	}
	return m.err()
}

// convert converts a value to the type of its field. The library alone would accept 1.5 and true as
// 1, and -1 as the largest number.
func convert(_, to reflect.Type, data any) (any, error) {
	text, isText := data.(string)
	value := reflect.ValueOf(data)
	switch kind := to.Kind(); {
	case value.Type() == to:
	case to == reflect.TypeFor[time.Duration]():
		d, err := time.ParseDuration(text)
		if err != nil {
			return nil, fmt.Errorf("is %v: write a number and a unit, such as 150ms", data)
		}
		return d, nil
	case to == reflect.TypeFor[ppm]():
		return parsePPM(data)
	case to == reflect.TypeFor[size]():
		return parseSize(fmt.Sprint(data))
	case kind == reflect.Slice && value.Kind() != reflect.Slice:
		return nil, fmt.Errorf("is %v: write a list, in the file", data)
	case kind == reflect.Uint64 || kind == reflect.Int:
		bits := 63
		if kind == reflect.Uint64 {
			bits = 64
		}
		n, err := strconv.ParseUint(fmt.Sprint(data), 10, bits)
		if err != nil {
			return nil, fmt.Errorf("is %v: write a whole number that is not negative", data)
		}
		return n, nil
	case kind == reflect.Bool && text != "true" && text != "false":
		return nil, fmt.Errorf("is %v: write true or false", data)
	case kind == reflect.String && !isText && !value.CanInt():
		return nil, fmt.Errorf("is %v: write a text", data)
	}
	return data, nil
}

// ppm is a ratio in parts per million.
type ppm int

func (p ppm) String() string { return strconv.Itoa(int(p)) + "ppm" }

// parsePPM reads "2000ppm" or "0.2%".
func parsePPM(data any) (ppm, error) {
	text, _ := data.(string)
	number, unit := strings.TrimSuffix(text, "ppm"), 1.0
	if percent, ok := strings.CutSuffix(text, "%"); ok {
		number, unit = percent, 10_000
	}
	v, err := strconv.ParseFloat(number, 64)
	if rounded := math.Round(v * unit); err == nil && number != text && math.Abs(rounded) <= 1e6 && math.Abs(v*unit-rounded) < 1e-6 {
		return ppm(rounded), nil
	}
	return 0, fmt.Errorf("is %v: write whole parts per million, such as 2000ppm, or percent, such as 0.2%%", data)
}

// size is a number of bytes.
type size int64

func (s size) String() string {
	for _, u := range sizeUnits {
		if s != 0 && int64(s)%u.bytes == 0 {
			return strconv.FormatInt(int64(s)/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// sizeUnits are the units of sizes. Those of one letter mean the same as in Docker and systemd.
var sizeUnits = []struct {
	name  string
	bytes int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"GB", 1e9}, {"MB", 1e6}, {"G", 1 << 30}, {"M", 1 << 20}}

// parseSize reads a number of bytes with a unit, or without one.
func parseSize(text string) (size, error) {
	number, unit := text, int64(1)
	for _, u := range sizeUnits {
		if n, ok := strings.CutSuffix(text, u.name); ok {
			number, unit = strings.TrimSpace(n), u.bytes
			break
		}
	}
	v, err := strconv.ParseFloat(number, 64)
	if bytes := v * float64(unit); err == nil && bytes >= 0 && bytes < 1<<60 {
		return size(bytes), nil
	}
	return 0, fmt.Errorf("is %s: write a number and a unit, such as 500MB or 2GiB", text)
}

// unknown reports unknown keys, and suggests similar ones.
func unknown(m *mistakes, where string, keys, known []string) {
	slices.Sort(keys)
	for _, key := range keys {
		key, _, _ = strings.Cut(key, ".") // viper joins the keys of nested maps
		switch meant := words.Nearest(key, known); {
		case slices.Contains(known, key):
		case key == "redis-password" || key == "requirepass":
			m.add("unknown key %s%q: write redis-password into the key file", where, key)
		case meant != "":
			m.add("unknown key %s%q: do you mean %q?", where, key, meant)
		default:
			m.add("unknown key %s%q: the keys are %s", where, key, strings.Join(known, ", "))
		}
	}
}
