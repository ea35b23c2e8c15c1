package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/cmd/internal/flagvalue"
	"github.com/anodekv/anode/internal/base/deprecated"
)

// addDeprecatedFlags lets the commands below root accept their deprecated flags. The help does not
// show them.
func addDeprecatedFlags(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		path := cmd.CommandPath()
		cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(deprecated.FlagName(path, name))
		})
		if cmd.Name() == "offload" {
			addNodeFilter(cmd)
		}
	}
}

// addNodeFilter adds --node, which limits a command to those of its nodes that have some names.
func addNodeFilter(cmd *cobra.Command) {
	names := cmd.Flags().StringSlice("node", nil, "only the nodes with these `names`; deprecated, use --admin")
	flagvalue.Phrases(cmd.Flags(), "node")
	cmd.Flags().Lookup("node").Hidden = true
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(*names) == 0 {
			return run(cmd, args)
		}
		addrs, err := adminAddresses(cmd)
		if err != nil {
			return err
		}
		var chosen []string
		var failed error
		for _, addr := range addrs {
			s, err := adminclient.New(addr).Status(cmd.Context())
			if failed = errors.Join(failed, err); err == nil && slices.Contains(*names, s.Node) {
				chosen = append(chosen, addr)
			}
		}
		if len(chosen) == 0 {
			return errors.Join(failed, fmt.Errorf("no node that answers at %s is named %s", strings.Join(addrs, ", "), strings.Join(*names, " or ")))
		}
		admin := cmd.Flags().Lookup("admin")
		if err := admin.Value.(pflag.SliceValue).Replace(chosen); err != nil {
			return err
		}
		admin.Changed = true
		return errors.Join(failed, run(cmd, args))
	}
}
