// Package csvrow writes a struct as a line of CSV, with its JSON fields as columns.
package csvrow

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"reflect"
)

// Columns returns the names and the fields of the struct that row points to. A range, which is an
// array of two, takes two columns. A pointer takes none.
func Columns(row any) (names []string, fields []reflect.Value) {
	v := reflect.ValueOf(row).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		switch name, field := f.Tag.Get("json"), v.FieldByIndex(f.Index); {
		case name == "" || name == "-" || field.Kind() == reflect.Pointer:
		case field.Kind() == reflect.Array:
			names, fields = append(names, name+"_min", name+"_max"), append(fields, field.Index(0), field.Index(1))
		default:
			names, fields = append(names, name), append(fields, field)
		}
	}
	return names, fields
}

// WriteHeader writes the names of the columns.
func WriteHeader(w io.Writer, row any) error {
	names, _ := Columns(row)
	return writeLine(w, names)
}

// Write writes the values of the columns.
func Write(w io.Writer, row any) error {
	cells, fields := Columns(row)
	for i, field := range fields {
		cells[i] = fmt.Sprint(field.Interface())
	}
	return writeLine(w, cells)
}

// writeLine writes a line at once, so that a file has only whole lines when the program is killed.
func writeLine(w io.Writer, cells []string) error {
	var line bytes.Buffer
	_ = csv.NewWriter(&line).WriteAll([][]string{cells}) // a buffer takes everything
	_, err := w.Write(line.Bytes())
	return err
}
