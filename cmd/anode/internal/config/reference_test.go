package config

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/page"
)

const docs = "../../../../docs/"

// settingOf returns the row of a key, or nil.
func settingOf(key string) *setting {
	for i := range settings {
		if settings[i].key == key {
			return &settings[i]
		}
	}
	return nil
}

func TestReferenceOfSettings(t *testing.T) {
	tables := map[string]string{}
	for _, s := range settings {
		value := s.shownDefault()
		if value != "" {
			value = "`" + value + "`"
		}
		tables[s.table] += page.Row("`"+s.key+"`", value, s.expand(s.meaning))
	}
	for name, rows := range tables {
		page.Check(t, docs+"settings.md", name, page.Head("setting", "default", "meaning")+rows)
	}
}

// Each field of a file has exactly one row, and each row is complete.
func TestEachSettingHasOneRow(t *testing.T) {
	var f File
	for field, v := range reflect.ValueOf(&f).Elem().Fields() {
		if !field.IsExported() {
			continue
		}
		rows := slices.DeleteFunc(slices.Clone(settings), func(s setting) bool { return s.field(&f) != v.Addr().Interface() })
		if len(rows) != 1 {
			t.Errorf("%s has %d rows", field.Name, len(rows))
		}
	}
	for i, s := range settings {
		if settingOf(s.key) != &settings[i] {
			t.Errorf("%s has two rows", s.key)
		}
		if s.meaning == "" || !regexp.MustCompile(`(?m)^(# )?`+s.key+`:`).MatchString(s.example) {
			t.Errorf("%s lacks its meaning, or its line in the example", s.key)
		}
	}
}

func TestTheShownEncryptionIsThatOfANewCluster(t *testing.T) {
	f := File{KeyFile: exampleKeyFile, DataDir: "/nonexistent"}
	if f.defaultEncryption(); f.Encryption != settingOf("encryption").shown {
		t.Errorf("a new cluster has encryption: %v", f.Encryption)
	}
}

// The pages that repeat a default in their text follow the code.
func TestPagesShowTheDefaults(t *testing.T) {
	for _, c := range []struct{ page, key, text string }{
		{"access.md", "encryption", "| bootstraps a new cluster | `%s` |"},
		{"durability.md", "durability", "the default, `durability: %s`"},
		{"operations.md", "durability", "`durability: %s`, the default"},
	} {
		text, err := os.ReadFile(docs + c.page)
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(c.text, settingOf(c.key).shownDefault())
		if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), want) {
			t.Errorf("%s lacks the default of %s: %q", c.page, c.key, want)
		}
	}
}
