package statement

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	got, err := Parse("get a; PUT b \"two words\"\n\n# a comment; get nothing\n  delete c # behind\nadd n -3;check a = 5;check a == \"\"\n" +
		"check a != x;check a exists;check a absent;scan user/ limit 10;scan \"\";append b x;put é \"\\x00\\n\"")
	if err != nil {
		t.Fatal(err)
	}
	want := []Statement{
		{Verb: Get, Key: "a", At: Position{1, 1}},
		{Verb: Put, Key: "b", Value: "two words", At: Position{1, 8}},
		{Verb: Delete, Key: "c", At: Position{4, 3}},
		{Verb: Add, Key: "n", Number: -3, At: Position{5, 1}},
		{Verb: Check, Key: "a", Test: Equal, Value: "5", At: Position{5, 10}},
		{Verb: Check, Key: "a", Test: Equal, At: Position{5, 22}},
		{Verb: Check, Key: "a", Test: Differs, Value: "x", At: Position{6, 1}},
		{Verb: Check, Key: "a", Test: Exists, At: Position{6, 14}},
		{Verb: Check, Key: "a", Test: Absent, At: Position{6, 29}},
		{Verb: Scan, Key: "user/", Number: 10, At: Position{6, 44}},
		{Verb: Scan, At: Position{6, 64}},
		{Verb: Append, Key: "b", Value: "x", At: Position{6, 72}},
		{Verb: Put, Key: "é", Value: "\x00\n", At: Position{6, 83}},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}
	if got, err := Parse(" ;\n#\n;; "); len(got) != 0 || err != nil {
		t.Errorf("%v, %v: nothing is no mistake", got, err)
	}
}

// Each mistake is reported with its place, and with what to write instead.
func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"gte a":                     `line 1, column 1: unknown statement gte: do you mean "get"?`,
		"get a\n  dlete b":          `line 2, column 3: unknown statement dlete: do you mean "delete"?`,
		"lock a":                    "line 1, column 1: unknown statement lock: must be one of get, put, delete, add, append, check, scan",
		"get":                       "line 1, column 1: get has no key: write get KEY",
		`get ""`:                    "line 1, column 5: the key is empty",
		"get a b":                   "line 1, column 7: unexpected word b: write get KEY; words with spaces need double quotes",
		"put a":                     `line 1, column 1: put has no value: write put KEY VALUE, with "" for an empty one`,
		"put a hello world":         "line 1, column 13: unexpected word world",
		`put é "open`:               "line 1, column 7: the quote is not closed on this line",
		"put a \"open\nput b \"x\"": "line 1, column 7: the quote is not closed on this line",
		`put a "x\q"`:               "line 1, column 7: unknown escape in quotes",
		`put a x"y"`:                "line 1, column 8: a quote in the middle of a word",
		`put a "x"y`:                "line 1, column 10: a space is missing after the quote",
		"put a b ttl":               "column 9: ttl has no time",
		"put a b ttl 5":             "column 13: the ttl is 5: must be a positive time",
		"put a b --ttl 0s":          "the ttl is 0s",
		"add n":                     "line 1, column 1: add has no number",
		"add n 1.5":                 "line 1, column 7: 1.5 is not an integer of 64 bits",
		"add n 9223372036854775808": "is not an integer of 64 bits",
		"check a":                   "line 1, column 1: check has no condition",
		"check a is 5":              "line 1, column 9: unknown condition is: write check KEY = VALUE",
		"check a=5":                 "check has no condition: write check KEY = VALUE",
		"check a =":                 `line 1, column 9: = has no value`,
		"check a exists 5":          "line 1, column 16: unexpected word 5",
		"set a 1":                   `unknown statement set: do you mean "put"?`,
		"scan --limit 0":            "line 1, column 14: the limit is 0",
		"scan a limit":              "line 1, column 8: limit has no number",
		"scan a limit 0":            "line 1, column 14: the limit is 0: must be an integer above 0",
		"scan a limit ten":          "line 1, column 14: the limit is ten",
		"scan a b":                  "line 1, column 8: unexpected word b",
		"get a;get b;put":           "line 1, column 13: put has no key",
		"delete --stale":            "line 1, column 8: unknown flag --stale: if it is a key",
		"put a -o":                  "line 1, column 7: unknown flag -o",
		"get --":                    "line 1, column 1: get has no key",
	} {
		_, err := Parse(text)
		var e *Error
		if !errors.As(err, &e) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}

// Words that look like flags are keys and values in quotes, and after "--".
func TestDashes(t *testing.T) {
	for text, want := range map[string]Statement{
		`get "--stale"`: {Verb: Get, Key: "--stale"}, "get -- -h": {Verb: Get, Key: "-h"},
		"put -- -- --":     {Verb: Put, Key: "--", Value: "--"},
		"scan --limit 3":   {Verb: Scan, Number: 3},
		"scan a --limit 3": {Verb: Scan, Key: "a", Number: 3},
		"scan -- --limit":  {Verb: Scan, Key: "--limit"}, "scan": {Verb: Scan},
		"put a -- -o": {Verb: Put, Key: "a", Value: "-o"},
		"put a -1.5":  {Verb: Put, Key: "a", Value: "-1.5"},
		"put a -":     {Verb: Put, Key: "a", Value: "-"},
	} {
		want.At = Position{1, 1}
		if got, err := Parse(text); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	commands, err := Split("delete a '-b' -- -c")
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	statements, err := commands[0].Statements()
	for _, s := range statements {
		keys = append(keys, s.Key)
	}
	if !slices.Equal(keys, []string{"a", "-b", "-c"}) || err != nil {
		t.Errorf("%q, %v", keys, err)
	}
}

func TestQuote(t *testing.T) {
	for word, want := range map[string]string{
		"a": "a", "": `""`, "a b": `"a b"`, "a;b": `"a;b"`, "#": `"#"`, "\x00": `"\x00"`, "(absent)": `"(absent)"`, "é": "é", "\xff": `"\xff"`, "a'b": "a'b",
	} {
		if got := Quote(word); got != want {
			t.Errorf("%q: %s, want %s", word, got, want)
		}
	}
}

// Whatever parses can be written down and parses to the same.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"get a; put b \"x y\"", "check a != \"\\xff\" # c", "scan \"\" limit 3\nadd n -5", `put "\u00e9" "\""`, "check a absent;;\r\n", `put -- -a --b; get "--"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		statements, err := Parse(text)
		if err != nil {
			var e *Error
			if !errors.As(err, &e) || e.At.Line < 1 || e.At.Column < 1 || e.At.Line > 1+strings.Count(text, "\n") {
				t.Fatalf("%v", err)
			}
			return
		}
		for _, s := range statements {
			again, err := Parse(s.String())
			s.At = Position{1, 1}
			if err != nil || len(again) != 1 || again[0] != s {
				t.Fatalf("%+v is written %q, which is %+v, %v", s, s.String(), again, err)
			}
		}
	})
}
