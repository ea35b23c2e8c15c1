package main

import (
	"strings"
	"testing"
)

func TestManualPages(t *testing.T) {
	pages := map[string]string{}
	for _, c := range listedCommands(newRoot()) {
		pages[pageName(c)] = manualPage(c)
	}
	for name, want := range map[string]string{
		"anode":              `.BR anode\-node\-drain (1)`,
		"anode-config-check": ".SH EXIT STATUS\n.PP\n.nf\n  0  ",
		"anode-serve":        `\-\-data\-dir directory`,
	} {
		if !strings.Contains(pages[name], want) {
			t.Errorf("%s lacks %q:\n%s", name, want, pages[name])
		}
	}
	if got, want := roff(".a\\n\n'b'\n./c"), "\\&.a\\en\n\\(aqb\\(aq\n\\&./c"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
