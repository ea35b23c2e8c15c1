package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func commandWithFlags() *cobra.Command {
	cmd := &cobra.Command{}
	f := cmd.Flags()
	f.Duration("ttl", 0, "")
	f.Int("limit", 0, "")
	f.Int("value-bytes", 0, "")
	f.Uint32("shard", 0, "")
	f.Bool("follow", false, "")
	f.String("at", "", "")
	f.String("start", "", "")
	f.StringSlice("only", nil, "")
	return cmd
}

func TestFlagsAreReadAsTyped(t *testing.T) {
	for line, want := range map[string]string{
		"ttl=1d12h": "36h0m0s", "limit=010": "10", "value-bytes=1KiB": "1024", "shard=010": "10", "shard=1|shard=01": "1",
		"follow": "true", "follow=no": "false", "start= a ": " a ", "only=a, b,|only=c": "[a,b,c]", "limit=1|limit=2": "2",
		"ttl=30": "!a number and a unit", "shard=0|shard=2": "!takes one value", "at=a|at=b": "!takes one value",
		"shard=4294967296": "!out of range", "at=": "!it is empty", "shard=": "!a whole number", "only=": "!it is empty",
		"limit=0x10": "!decimal digits", "limit=1e3": "!decimal digits", "limit=1,000": "!decimal digits",
	} {
		cmd := commandWithFlags()
		checkFlags(cmd)
		name, _, _ := strings.Cut(line, "=")
		err := cmd.ParseFlags(strings.Split("--"+strings.ReplaceAll(line, "|", "|--"), "|"))
		got := cmd.Flag(name).Value.String()
		why, refused := strings.CutPrefix(want, "!")
		if refused != (err != nil) || refused && !strings.Contains(err.Error(), why) || !refused && got != want {
			t.Errorf("%s: %s, %v; want %s", line, got, err, want)
		}
	}
}

func TestCheckedFlagsHaveTheSameHelp(t *testing.T) {
	cmd := commandWithFlags()
	want := cmd.Flags().FlagUsages()
	checkFlags(cmd)
	if got := cmd.Flags().FlagUsages(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
