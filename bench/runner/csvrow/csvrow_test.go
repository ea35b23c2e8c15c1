package csvrow

import (
	"errors"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	type Inner struct {
		Text string `json:"text"`
	}
	row := struct {
		Inner
		Range  [2]float64 `json:"ratio"`
		Hidden int        `json:"-"`
		N      int        `json:"n"`
	}{Inner{"a, b"}, [2]float64{0.5, 2}, 1, 3}
	var out strings.Builder
	err := errors.Join(WriteHeader(&out, &row), Write(&out, &row))
	if want := "text,ratio_min,ratio_max,n\n\"a, b\",0.5,2,3\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", &out, err, want)
	}
}
