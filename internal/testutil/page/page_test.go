package page

import "testing"

func TestReplace(t *testing.T) {
	const a, b, end = "<!-- generated: a -->\n", "<!-- generated: b -->\n", "<!-- end -->\n"
	for content, want := range map[string]string{
		"x\n" + a + "old\n" + end + "y\n": "x\n" + a + "new\n" + end + "y\n",
		b + "kept\n" + end + a + end:      b + "kept\n" + end + a + "new\n" + end,
		b + end:                           "",
		a + "no end\n":                    "",
		a + "no end\n" + b + end:          "",
	} {
		if got, err := replace(content, "a", "new\n"); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", content, got, err, want)
		}
	}
}
