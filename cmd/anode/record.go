package main

import (
	"encoding/json"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/printable"
)

// record is one line of output: a key and what a command found or did.
type record struct {
	key     string
	result  string         // found, absent, stored, deleted, swapped or differs
	value   []byte         // nil if there is none
	expires time.Time      // zero if the key never expires, or if the command does not show that
	version client.Version // 0 if there is none, or if the command does not show it
}

// MarshalJSON encodes keys and values that are not valid UTF-8 in base64, in fields of their own.
func (r record) MarshalJSON() ([]byte, error) {
	var out struct {
		Key         string    `json:"key,omitempty"`
		KeyBase64   []byte    `json:"key_base64,omitempty"`
		Result      string    `json:"result"`
		Value       *string   `json:"value,omitempty"`
		ValueBase64 []byte    `json:"value_base64,omitempty"`
		Expires     time.Time `json:"expires,omitzero"`
		// Many readers of JSON would round a number of this size.
		Version client.Version `json:"version,omitzero,string"`
	}
	out.Result, out.Expires, out.Version = r.result, r.expires.UTC(), r.version
	if utf8.ValidString(r.key) {
		out.Key = r.key
	} else {
		out.KeyBase64 = []byte(r.key)
	}
	if text := string(r.value); r.value != nil && utf8.Valid(r.value) {
		out.Value = &text
	} else {
		out.ValueBase64 = r.value
	}
	return json.Marshal(out)
}

// recordHelp describes the JSON output in the help of each command that prints records.
const recordHelp = `

With -o json, each key is one line: {"key": ..., "result": ..., "value": ...}.
Keys and values that are not valid UTF-8 are in base64, as "key_base64" and
"value_base64".`

// writeExitCodes are those of commands that change keys.
const writeExitCodes = `

Exit codes:
  0  success
  1  failure; nothing was changed
%s  3  outcome unknown: the change may have been made`

// found returns the record of a key that was read. A nil value means that the key does not exist.
func found(key string, value []byte) record {
	if value == nil {
		return record{key: key, result: "absent"}
	}
	return record{key: key, result: "found", value: value}
}

// printRecords prints one line for each record: JSON, or key and value with a tab between them. In
// text, records without a value print nothing, because the exit code says enough.
func printRecords(w io.Writer, output string, records ...record) error {
	for _, r := range records {
		var err error
		switch {
		case output == "json":
			err = printable.JSON(w, r)
		case r.result == "absent":
			_, err = fmt.Fprintf(w, "%s\t(absent)\n", statement.Quote(r.key))
		case r.value != nil && !r.expires.IsZero():
			_, err = fmt.Fprintf(w, "%s\t%s\t(expires %s)\n", statement.Quote(r.key), statement.Quote(string(r.value)), r.expires.UTC().Format(time.RFC3339))
		case r.value != nil:
			_, err = fmt.Fprintf(w, "%s\t%s\n", statement.Quote(r.key), statement.Quote(string(r.value)))
		}
		if err != nil {
			return fmt.Errorf("print the result: %w", err)
		}
	}
	return nil
}
