package deprecated

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// WithFields returns a value that is encoded like v, with the deprecated fields of a document
// behind the other fields of each object.
func WithFields(document string, v any) json.Marshaler { return withFields{document, v} }

type withFields struct {
	document string
	v        any
}

// MarshalJSON implements [json.Marshaler].
func (w withFields) MarshalJSON() ([]byte, error) {
	encoded, err := json.Marshal(w.v)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(Of(Field), func(n Name) bool { return n.In != w.document || n.Apart })
	return addFields(encoded, "", names)
}

// addFields adds fields to the value at a path, and to the values in it.
func addFields(value json.RawMessage, path string, names []Name) (json.RawMessage, error) {
	if !slices.ContainsFunc(names, func(n Name) bool { return strings.HasPrefix(n.At, path) }) {
		return value, nil
	}
	var err error
	switch value[0] {
	case '[':
		var list []json.RawMessage
		if err := json.Unmarshal(value, &list); err != nil {
			return nil, err
		}
		for i := range list {
			if list[i], err = addFields(list[i], path+"[]", names); err != nil {
				return nil, err
			}
		}
		return json.Marshal(list)
	case '{':
		var o object
		if err := json.Unmarshal(value, &o); err != nil {
			return nil, err
		}
		for i, m := range o {
			if o[i].value, err = addFields(m.value, strings.TrimPrefix(path+"."+m.name, "."), names); err != nil {
				return nil, err
			}
		}
		for _, n := range names {
			if n.At == path {
				if o, err = o.with(n.Old, n.valueIn(o)); err != nil {
					return nil, err
				}
			}
		}
		return json.Marshal(o)
	}
	return value, nil
}

// valueIn returns the value of a deprecated field, or nil if the object does not get the field.
func (n *Name) valueIn(o object) any {
	switch {
	case n.value != nil:
		return n.value(o)
	case o.get(n.New) == nil:
		return nil
	case strings.HasSuffix(n.Old, "_ms"):
		return field[float64](o, n.New) / 1e6
	}
	return o.get(n.New)
}

// RenameFields replaces the deprecated fields in the body of a request. A body that is no JSON
// object, or has both names of a field, is returned as it is, and its reader refuses it.
func RenameFields(document string, body []byte) []byte {
	var o object
	if json.Unmarshal(body, &o) != nil || o == nil {
		return body
	}
	for _, n := range Of(RequestField) {
		if i := o.index(n.Old); n.In == document && i >= 0 && o.index(n.New) < 0 {
			o[i].name = n.New
		}
	}
	if renamed, err := json.Marshal(o); err == nil {
		return renamed
	}
	return body
}

// object is a JSON object that keeps the order of its fields.
type object []member

type member struct {
	name  string
	value json.RawMessage
}

func (o object) index(name string) int {
	return slices.IndexFunc(o, func(m member) bool { return m.name == name })
}

// get returns the value of a field, or nil.
func (o object) get(name string) json.RawMessage {
	if i := o.index(name); i >= 0 {
		return o[i].value
	}
	return nil
}

// field decodes the value of a field. An absent field has the zero value, as omitempty intends.
func field[T any](o object, name string) (v T) {
	_ = json.Unmarshal(o.get(name), &v) // the tests of each document check the types
	return v
}

// with appends a field, unless its value is nil.
func (o object) with(name string, value any) (object, error) {
	if value == nil {
		return o, nil
	}
	encoded, err := json.Marshal(value)
	return append(o, member{name, encoded}), err
}

// UnmarshalJSON implements [json.Unmarshaler].
func (o *object) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return errors.New("not a JSON object")
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return err
		}
		m := member{name: name.(string)}
		if err := d.Decode(&m.value); err != nil {
			return err
		}
		*o = append(*o, m)
	}
	return nil
}

// MarshalJSON implements [json.Marshaler].
func (o object) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, m := range o {
		name, err := json.Marshal(m.name)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(append(b, name...), ':'), m.value...)
	}
	return append(b, '}'), nil
}
