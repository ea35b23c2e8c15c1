package statement

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// `anode txn` and `anode shell` read the same words.
func TestWordsAsTyped(t *testing.T) {
	for text, want := range map[string][2]string{
		"put issue#7 abc#123":               {"issue#7", "abc#123"},
		"put a http://example.org/#top # c": {"a", "http://example.org/#top"},
		`put 'a b' 'C:\new "x" #1;'`:        {"a b", `C:\new "x" #1;`},
		"put it's ''":                       {"it's", ""},
		"put M\xfcller \"M\xfcller\\xfc\"":  {"M\xfcller", "M\xfcller\xfc"},
		"\ufeffput\ta 1 \r\n":               {"a", "1"},
		"# saved on an old Mac\rput a 1\r":  {"a", "1"},
		"put a \"1\u00a0€\"\u00a0":          {"a", "1\u00a0€"},
	} {
		if got, err := Parse(text); err != nil || len(got) != 1 || [2]string{got[0].Key, got[0].Value} != want {
			t.Errorf("txn: %q: %+v, %v", text, got, err)
		}
		if got, err := Split(text); err != nil || len(got) != 1 || !slices.Equal(got[0].Words()[1:], want[:]) {
			t.Errorf("shell: %q: %+v, %v", text, got, err)
		}
	}
	got, err := Parse("put a b ttl 1d12h; add n 1000; add n 010")
	if err != nil || got[0].TTL != 36*time.Hour || got[1].Number != 1000 || got[2].Number != 10 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAmbiguousWords(t *testing.T) {
	for text, want := range map[string]string{
		"put colour #fff": "#fff begins a comment", `delete "a"#7`: "a space is missing", "delete 'it''s'": "a space is missing",
		`delete a\ b`:        "does not escape a space",
		"put a 'x\nput b y'": "not closed", "put a “x”": "typographic quote", "delete a\u00a0b": "U+00A0", "put a b ttl 1M": "a number and a unit",
	} {
		if got, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %+v, %v; want %s", text, got, err, want)
		}
	}
}

// What a command prints as a word is read as the same bytes.
func TestQuotedWordsAreReadAgain(t *testing.T) {
	pieces := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"'", `"`, "#", ";", `\`, "“", "\xfc", "\r", "\ufeff", "\u00a0", "a"}))
	rapid.Check(t, func(t *rapid.T) {
		word := strings.Join(rapid.SliceOfN(pieces, 0, 4).Draw(t, "word"), "")
		if got, err := Split(Quote(word) + " " + Quote(word)); err != nil || len(got) != 1 || !slices.Equal(got[0].Words(), []string{word, word}) {
			t.Fatalf("%s: %+v, %v", Quote(word), got, err)
		}
	})
}
