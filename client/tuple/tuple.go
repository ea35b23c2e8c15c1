package tuple

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// The marks of the types, and the end of a part. The end sorts below all characters of a text, so a
// part sorts before its extensions.
const (
	markInteger = '+'
	markString  = '/'
	markBytes   = ':'
	markTime    = '@'
	end         = ','
)

// Pack returns the key for some parts. A part is a string, an integer, a [time.Time], or a slice or
// an array of bytes. It may have a type of its own, such as "type UserID int64" or a UUID. Pack
// panics for any other type.
func Pack(parts ...any) string {
	key := make([]byte, 0, 64)
	for i, part := range parts {
		var ok bool
		if key, ok = appendPart(key, part); !ok {
			panic(fmt.Sprintf("tuple: part %d has the type %T, and must be a string, an integer, a time.Time or bytes", i+1, part))
		}
		key = append(key, end)
	}
	return string(key)
}

// appendPart appends the mark and the text of a part. It reports false if it has the wrong type.
func appendPart(key []byte, part any) (_ []byte, ok bool) {
	if t, isTime := part.(time.Time); isTime {
		return appendTime(append(key, markTime), t), true
	}
	switch v := reflect.ValueOf(part); {
	case v.Kind() == reflect.String:
		return appendString(append(key, markString), v.String()), true
	case v.CanInt():
		return appendInt(append(key, markInteger), v.Int()), true
	case v.CanUint():
		return appendDigits(append(key, markInteger), v.Uint(), false), true
	case hasBytes(v):
		key = append(key, markBytes)
		for i := range v.Len() { // Bytes would need an array that can be addressed
			key = hex.AppendEncode(key, []byte{byte(v.Index(i).Uint())})
		}
		return key, true
	}
	return key, false
}

func hasBytes(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Type().Elem().Kind() == reflect.Uint8
}

// Unpack stores the parts of a key. It takes one argument for each part: a pointer to a variable of
// a type that can hold it, or nil to skip it. A pointer to an interface gets a string, an int64, a
// time.Time or a []byte, or a uint64 if the number needs that. Times are in UTC.
//
// Unpack returns an error if [Pack] has not made the key, or if the arguments do not fit its parts.
// Some variables may then have changed.
func Unpack(key string, into ...any) error {
	parts, err := split(key)
	if err != nil {
		return err
	}
	if len(parts) != len(into) {
		return fmt.Errorf("tuple: the key %.200q has %d parts, and not %d", key, len(parts), len(into))
	}
	for i, to := range into {
		if to != nil && !store(reflect.ValueOf(to), parts[i]) {
			return fmt.Errorf("tuple: part %d of the key %.200q is of type %T, and cannot be stored through this %T", i+1, key, parts[i], to)
		}
	}
	return nil
}

// split returns the parts of a key. It packs them again, so the parsers need not check their texts.
func split(key string) (parts []any, _ error) {
	for text := range strings.SplitSeq(key, string(end)) {
		if part := parsePart(text); part != nil {
			parts = append(parts, part)
		}
	}
	if Pack(parts...) != key {
		return nil, fmt.Errorf("tuple: %.200q is no packed key; if it has a prefix, cut that off first", key)
	}
	return parts, nil
}

// parsePart returns the part for a mark and a text that [appendPart] has made. For any other text
// it returns some part, or nil.
func parsePart(text string) any {
	if text == "" {
		return nil
	}
	switch mark, text := text[0], text[1:]; mark {
	case markString:
		return parseString(text)
	case markInteger:
		return parseInteger(text)
	case markTime:
		return parseTime(text)
	case markBytes:
		bytes, _ := hex.DecodeString(text)
		return bytes
	}
	return nil
}

// store stores a part through a pointer, and reports whether it fits.
func store(pointer reflect.Value, part any) bool {
	if pointer.Kind() != reflect.Pointer || pointer.IsNil() {
		return false
	}
	to, from := pointer.Elem(), reflect.ValueOf(part)
	switch {
	case from.Type().AssignableTo(to.Type()):
	case from.Kind() == reflect.String && to.Kind() == reflect.String:
	case from.CanInt() && to.CanInt() && !to.OverflowInt(from.Int()):
	case from.CanInt() && to.CanUint() && from.Int() >= 0 && !to.OverflowUint(uint64(from.Int())):
	case from.CanUint() && to.CanUint() && !to.OverflowUint(from.Uint()):
	case hasBytes(from) && hasBytes(to) && from.CanConvert(to.Type()) && (to.Kind() == reflect.Slice || to.Len() == from.Len()):
	default:
		return false
	}
	to.Set(from.Convert(to.Type()))
	return true
}
