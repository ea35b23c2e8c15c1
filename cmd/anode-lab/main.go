// Command anode-lab runs simulations, fault injection and measurements for developers of anode. It
// is not part of a release.
package main

import (
	"os"

	"github.com/spf13/cobra"
)

func main() {
	root := &cobra.Command{
		Use:          "anode-lab",
		Short:        "Simulations and experiments on anode",
		SilenceUsage: true,
	}
	root.AddCommand(simCommand(), soakCommand())
	root.AddCommand(labCommands()...)
	readDecimals(root)
	if root.Execute() != nil {
		os.Exit(1)
	}
}
