package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// setting declares one setting of a node. Its environment variable, the check of its range, its
// lines in the example file and its row in docs/settings.md all follow from this.
type setting struct {
	key string
	// field returns a pointer to the setting's field. The type of the field decides how a value is
	// read, see [source.set].
	field func(*File) any
	// preset is the default, or nil if there is none. If other code decides what a preset means,
	// shown is the default that users see.
	preset, shown any
	// least and most are the range of a number, or nil. The preset is accepted, too, so 0 can stand
	// for a value that the node chooses.
	least, most any

	// table names a table of docs/settings.md, and meaning is the text there. example has the lines
	// of the example file. Both texts may contain {default}, {least}, {most} and {range}.
	table, meaning, example string
}

// settingKeys returns the keys of all settings in ascending order.
func settingKeys() (keys []string) {
	for i := range settings {
		keys = append(keys, settings[i].key)
	}
	slices.Sort(keys)
	return keys
}

// value returns the field of the setting in a file.
func (s *setting) value(f *File) reflect.Value { return reflect.ValueOf(s.field(f)).Elem() }

// typed converts a value of the row to the type of the field.
func (s *setting) typed(value any) reflect.Value {
	return reflect.ValueOf(value).Convert(s.value(new(File)).Type())
}

// readSettings returns the defaults, overridden by what the source has.
func (s *source) readSettings() (f File) {
	for i := range settings {
		row := &settings[i]
		if row.preset != nil {
			row.value(&f).Set(row.typed(row.preset))
		}
		s.read(row.key, row.field(&f))
	}
	return f
}

// checkRange reports a value in a file that is outside of the setting's range.
func (s *setting) checkRange(f *File, m *mistakes) {
	if s.most == nil {
		return
	}
	v, least, most := s.value(f), s.typed(s.least), s.typed(s.most)
	if n := v.Int(); n != s.typed(s.preset).Int() && (n < least.Int() || n > most.Int()) {
		m.add(outOfRange, s.key, v, least, most)
	}
}

// shownDefault returns the default as users see it, or "" if there is none.
func (s *setting) shownDefault() string { return spelled(cmp.Or(s.shown, s.preset)) }

// expand replaces the placeholders in a text of the row.
func (s *setting) expand(text string) string {
	least, most := spelled(s.least), spelled(s.most)
	return strings.NewReplacer("{default}", s.shownDefault(), "{least}", least, "{most}", most, "{range}", "from "+least+" to "+most).Replace(text)
}

// spelled returns a value as a file has it: 1m, and not 1m0s.
func spelled(value any) string {
	if d, ok := value.(time.Duration); ok {
		return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
	}
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}
