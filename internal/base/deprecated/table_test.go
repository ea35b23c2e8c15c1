package deprecated

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheUpgradeNotesShowTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/upgrading.md")
	if err != nil {
		t.Fatal(err)
	}
	code := func(prefix, name string) string {
		if name == "" {
			return ""
		}
		return "`" + prefix + name + "`"
	}
	// Names of one kind and place share a row.
	var rows []string
	for _, n := range table {
		row := fmt.Sprintf("| %s | %s | ", n.Kind, strings.TrimSpace(code("", n.In)+" "+code("", n.At)))
		prefix := map[Kind]string{Flag: "--"}[n.Kind]
		names := strings.TrimSuffix(code(prefix, n.Old)+" → "+code(prefix, n.New), " → ")
		if last := len(rows) - 1; last >= 0 && strings.HasPrefix(rows[last], row) {
			rows[last] += ", " + names
		} else {
			rows = append(rows, row+names)
		}
	}
	want := "| kind | where | deprecated → current |\n|---|---|---|\n" + strings.Join(rows, " |\n") + " |\n"
	if !strings.Contains(string(page)+"\n", want+"\n") {
		t.Errorf("docs/upgrading.md lacks this table:\n%s", want)
	}
}

func TestFieldsAreAddedBehindTheOthers(t *testing.T) {
	for given, want := range map[string]string{
		`{"ok":false,"findings":[{"state":"ok"},{"problem":"p","fix":"f"}]}`: `{"ok":false,"findings":[{"state":"ok"},` +
			`{"problem":"p","fix":"f","missing":"p","mend":"f"}],"kernel":false}`,
		`{"ok":true,"findings":null}`: `{"ok":true,"findings":null,"kernel":true}`,
		`{"findings":[]}`:             `{"findings":[]}`,
		`{}`:                          `{}`,
	} {
		if got, err := json.Marshal(WithFields(DoctorCommand, json.RawMessage(given))); string(got) != want {
			t.Errorf("%s: %s, %v", given, got, err)
		}
	}
}

func TestOnlyAnUnambiguousRequestIsRenamed(t *testing.T) {
	for given, want := range map[string]string{
		`{"group": 1, "from": "group"}`: `{"shard":1,"from":"group"}`,
		`{"group":1,"shard":2}`:         `{"group":1,"shard":2}`,
		`{"group":1} {}`:                `{"group":1} {}`,
		`["group"]`:                     `["group"]`,
		``:                              ``,
	} {
		if got := RenameFields(Recover, []byte(given)); string(got) != want {
			t.Errorf("%s: %s", given, got)
		}
	}
}
