package flagvalue

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func command() (root, cmd *cobra.Command) {
	root, cmd = &cobra.Command{Use: "root"}, &cobra.Command{Use: "below"}
	f := cmd.Flags()
	f.Duration("ttl", 0, "")
	f.Int("limit", 0, "")
	f.Int("value-bytes", 0, "")
	f.Uint32("shard", 0, "")
	f.Float64("rate", 0, "")
	f.Bool("follow", false, "")
	f.String("at", "", "")
	f.String("start", "", "")
	f.StringSlice("only", nil, "")
	f.IntSlice("clients", []int{1}, "")
	root.AddCommand(cmd)
	return root, cmd
}

func TestFlagsAreReadAsTyped(t *testing.T) {
	for line, want := range map[string]string{
		"ttl=1d12h": "36h0m0s", "limit=010": "10", "limit=0x10": "16", "limit=1e3": "1000", "value-bytes=1KiB": "1024",
		"shard=08": "8", "shard=1|shard=01": "1", "rate=1_000.5": "1000.5", "follow": "true", "follow=no": "false", "start= a ": " a ",
		"only=a, b,|only=c": "[a,b,c]", "clients=010,2": "[10,2]",
		"limit=1|limit=2": `2warning: --limit is given twice: "2" counts, and "1" does not`,
		"ttl=30":          "a number and a unit", "shard=1|shard=2": "takes one value", "shard=4294967296": "too large",
		"at=": "it is empty", "only=": "it is empty", "rate=NaN": "write a number", "limit=1,000": "a comma",
	} {
		root, cmd := command()
		var warnings strings.Builder
		root.SetErr(&warnings)
		Wrap(root)
		name, _, _ := strings.Cut(line, "=")
		if err := cmd.ParseFlags(strings.Split("--"+strings.ReplaceAll(line, "|", "|--"), "|")); err != nil {
			if _, why, _ := strings.Cut(err.Error(), "flag: "); !strings.Contains(why, want) {
				t.Errorf("%s: %v, want %s", line, err, want)
			}
		} else if got := cmd.Flag(name).Value.String() + strings.TrimSpace(warnings.String()); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestTheHelpStaysTheSame(t *testing.T) {
	root, cmd := command()
	want := cmd.Flags().FlagUsages()
	if Wrap(root); cmd.Flags().FlagUsages() != want {
		t.Errorf("got\n%s\nwant\n%s", cmd.Flags().FlagUsages(), want)
	}
}
