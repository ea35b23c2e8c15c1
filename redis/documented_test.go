package redis

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/redis/internal/command"
)

func TestTheListOfCommandsIsTrue(t *testing.T) {
	page, err := os.ReadFile("../docs/redis-commands.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| group | commands |")
	table, _, _ = strings.Cut(table, "\n\n")
	listed := regexp.MustCompile("[A-Z_]+").FindAllString(table, -1)
	served := slices.Collect(maps.Keys(serverCommands))
	for _, cmd := range command.All() {
		served = append(served, cmd.Name)
	}
	for _, name := range served {
		if !slices.Contains(listed, strings.ToUpper(name)) {
			t.Errorf("docs/redis-commands.md lacks %s", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(served, strings.ToLower(name)) {
			t.Errorf("docs/redis-commands.md lists %s, which does not exist", name)
		}
	}
}
