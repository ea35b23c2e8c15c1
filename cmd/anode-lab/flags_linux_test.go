package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/sim"
	"github.com/anodekv/anode/bench/torture"
)

func TestItemsOfListsKeepTheirSpaces(t *testing.T) {
	root := &cobra.Command{}
	root.AddCommand(append(labCommands(), simCommand())...)
	readDecimals(root)
	for _, c := range []struct {
		command, flag string
		want          []string
	}{
		{"torture", "only", strings.Split(kindNames(torture.Kinds()), ", ")},
		{"torture", "env", []string{"A=b c", "D=e;f"}},
		{"sim", "without", sim.FaultKinds()},
	} {
		cmd, _, err := root.Find([]string{c.command})
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.ParseFlags([]string{"--" + c.flag, strings.Join(c.want, ",")}); err != nil {
			t.Fatal(err)
		}
		if got, err := cmd.Flags().GetStringSlice(c.flag); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s --%s is %q, %v; want %q", c.command, c.flag, got, err, c.want)
		}
	}
}

// These would otherwise be changed silently, or fail after minutes of measurement.
func TestFlagsThatCannotWorkAreRefusedAtOnce(t *testing.T) {
	for want, args := range map[string][]string{
		"needs --durability sync": {"torture", "--only", "power cut", "--durability", "async"},
		"would lose all data":     {"torture", "--only", "kill all", "--durability", "memory"},
		"of replicas 3, 5 or":     {"offload", "--replicas", "3,4"},
		"choose memory, async":    {"offload", "--durability", "safe"},
	} {
		root := &cobra.Command{SilenceUsage: true, SilenceErrors: true}
		root.AddCommand(labCommands()...)
		root.SetArgs(args)
		if err := root.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", args, err)
		}
	}
}
