package printable

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var odd = []string{"", "plain", "größe", "a b", "it's", `"\`, "$(echo ran)", "`echo ran`", "~", "=ls", "*", "{a,b}", "#", "a;b", "!!", "-5",
	"\x1b[2J", "a\nb\n", "\t'\\1", "\r", "\x7f", "\u009b", "\u202e", "\U000e0001", "\x9b\xff"}

func TestEscapes(t *testing.T) {
	for text, want := range map[string]string{
		`größe "1" \n`: `größe "1" \n`, "a\nb\tc": `a\nb\tc`, "\x1b[2J\x7f": `\x1b[2J\x7f`, "\u009b\u202e": `\u009b\u202e`, "\x9b\ufffd": `\x9b` + "\ufffd",
	} {
		if got := Line(text); got != want || Line(got) != got {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
	if got := Lines("a\n\tb\r"); got != "a\n\tb\\r" {
		t.Errorf("got %q", got)
	}
	err := Errorf("%s %3d %q\n%v %[1]s: %[5]w", "a\n", 1, "b\n", []string{"\t"}, io.EOF)
	if want := `a\n   1 "b\n"` + "\n" + `[\t] a\n: EOF`; err.Error() != want || !errors.Is(err, io.EOF) {
		t.Errorf("got %q, want %q", err, want)
	}
}

func TestJSONIsPrintableAndMeansTheSame(t *testing.T) {
	var line strings.Builder
	var back []string
	valid := odd[:len(odd)-1]
	if err := errors.Join(JSON(&line, valid), json.Unmarshal([]byte(line.String()), &back)); err != nil || !slices.Equal(back, valid) {
		t.Errorf("%q comes back as %q: %v", &line, back, err)
	}
	if Lines(line.String()) != line.String() {
		t.Errorf("%q is not printable", &line)
	}
}

func TestAShellReadsTheSameWords(t *testing.T) {
	line := Shell(odd...)
	out, err := exec.CommandContext(t.Context(), "bash", "-c", `printf '%s\0' `+line).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, odd) || Line(line) != line {
		t.Errorf("%q is read as %q: %v", line, got, err)
	}
}
