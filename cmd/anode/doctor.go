package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/doctor"
	"github.com/anodekv/anode/internal/printable"
)

func doctorCommand() *cobra.Command {
	var device, file, unit string
	var prove bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this machine suits a node",
		Long: `Check whether a node on this machine can use kernel offloads, and print how to
fix what is missing. A node works without offloads, but more slowly.

By default only the kernel and this process's privileges are checked. With
--interface, the command also checks a network interface. With --config, it
checks the interface and the ports of the node that the file describes, and
whether the other nodes are in the same network. It also times synced writes in
the data directory, and checks whether the shared memory is large enough and
outlives the container.

With --unit, systemd runs the checks with the privileges and configuration of a
service, which can differ from yours. This needs root.

The command changes nothing, except with --prove: then it attaches the programs
to the interface and waits for a packet. It does not try native XDP where that
can reset the link.

Exit codes:
  0  all checks passed, with or without warnings
  1  a check failed: nodes run without offloads, or not at all`,
		Example: `  anode doctor --interface eth0
  anode doctor --config /etc/anode/anode.yaml
  anode doctor --unit anode
  anode doctor --interface eth0 --prove`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if unit != "" {
				return doctor.ExamineUnit(cmd.Context(), unit, "--output="+outputOf(cmd), fmt.Sprintf("--prove=%t", prove))
			}
			t := doctor.Target{Device: device}
			if cmd.Flags().Changed("config") {
				s, err := config.LoadNode(file, changed(cmd, "node"))
				if err != nil {
					return err
				}
				printWarnings(s.Warnings)
				s.Server.Topology = config.Present(&s.Server)
				if _, ok := s.Server.Topology.Node(s.Server.Name); !ok {
					return errors.New("the node has not joined yet, and the file does not say where it listens: set address, or use --interface")
				}
				if t, err = doctor.TargetOf(cmd.Context(), s.Server); err != nil {
					return err
				}
				t.Node.DurabilitySet = s.IsSet("durability")
			}
			_, t.Service = os.LookupEnv("INVOCATION_ID") // systemd sets it for services
			if t.Prove = prove; prove && t.Device == "" {
				return errors.New("--prove needs --interface, --config or --unit")
			}
			r, err := doctor.Examine(doctor.This(), t)
			if err != nil {
				return err
			}
			if err := printResult(cmd, &r, "%s", reportText(&r)); err != nil {
				return err
			}
			if n := r.Failed(); n > 0 {
				return fmt.Errorf("%d of %d checks failed", n, len(r.Findings))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&device, "interface", "", "check this network `interface`")
	f.StringVar(&file, "config", "", "check what the node with this configuration `file` needs")
	complete(cmd, "config", cobra.ShellCompDirectiveDefault)
	f.String("node", "", "with --config: `name` of the node [$ANODE_NODE]")
	f.StringVar(&unit, "unit", "", "check what the service of this systemd `unit` can do")
	f.BoolVar(&prove, "prove", false, "attach the programs to the interface briefly")
	cmd.MarkFlagsMutuallyExclusive("interface", "config", "unit")
	cmd.MarkFlagsMutuallyExclusive("node", "unit")
	return cmd
}

func reportText(r *doctor.Report) string {
	out := new(strings.Builder)
	for _, f := range r.Findings {
		printable.Fprintf(out, "%-5s %-17s %s\n", f.State, f.Check, f.Found)
		if f.Problem != "" {
			printable.Fprintf(out, "      problem: %s\n", f.Problem)
		}
		if f.Fix != "" {
			printable.Fprintf(out, "      fix:     %s\n", f.Fix)
		}
	}
	return out.String()
}
