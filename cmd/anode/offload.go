package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

func offloadCommand() *cobra.Command {
	var shardID uint32
	var only []string
	cmd := &cobra.Command{
		Use:   "offload on|off",
		Short: "Switch the kernel offloads of running nodes",
		Long: `Switch the kernel offloads of running nodes on or off. Clients do not notice.

There are four offloads:

  ack        followers store and acknowledge log entries in the kernel
  broadcast  the kernel copies a leader's packet for each follower
  quorum     the kernel counts acknowledgements for a leader
  read       the kernel answers reads of one key for a leader

'on --only ack' switches ack on and the other offloads off. 'off --only ack'
switches ack off and leaves the other offloads as they are.

A node that restarts does what its configuration file says, and so does a
replica that a node gets later. A node that was started with "offload: off" has
no offloads to switch on.` + onItsHost + severalNodes + `

Exit codes:
  0  success
  1  failure at one node or more`,
		Example: `  anode offload off
  anode offload on --only ack,quorum --shard 3
  anode offload on --admin 127.0.0.1:7070,127.0.0.1:7071`,
		ValidArgs: []string{"on", "off"},
		Args:      choiceArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			addrs, err := adminAddresses(cmd)
			if err != nil {
				return err
			}
			offloads := replica.AllOffloads
			if len(only) > 0 {
				if offloads, err = replica.ParseOffloads(strings.ToLower(strings.Join(only, ","))); err != nil {
					return fmt.Errorf("--only: %w", err)
				}
			}
			request := admin.OffloadRequest{Offloads: offloads.String(), Off: args[0] == "off"}
			if cmd.Flags().Changed("shard") {
				request.Shard = new(topology.ID(shardID))
			}
			return askNodes(addrs, func(node *adminclient.Client) error {
				reply, err := node.SwitchOffloads(cmd.Context(), request)
				if err != nil {
					return err
				}
				return printOffloads(&reply, outputOf(cmd))
			})
		},
	}
	adminFlags(cmd)
	cmd.Flags().Uint32Var(&shardID, "shard", 0, "`number` of the only shard to switch; the default is all")
	cmd.Flags().StringSliceVar(&only, "only", nil, "only these `offloads`: ack, broadcast, quorum, read")
	complete(cmd, "only", cobra.ShellCompDirectiveNoFileComp, "ack", "broadcast", "quorum", "read")
	return cmd
}

func printOffloads(r *admin.OffloadReply, output string) error {
	if output == "json" {
		return printJSON(r)
	}
	printable.Fprintf(os.Stdout, "node %s: %s\n", r.Node, offloadLine(&r.Offload))
	for _, s := range r.Replicas {
		printable.Fprintf(os.Stdout, "  shard %d: %s wanted, %s possible\n", uint32(s.Shard), withRead(s.Wanted, s.Reads.Wanted), withRead(s.Offered, s.Reads.Offered))
	}
	return nil
}

// withRead completes a set of offloads from JSON, which has the offload read in a field of its own.
func withRead(set replica.Offloads, read bool) replica.Offloads {
	if read {
		return set | replica.OffloadRead
	}
	return set &^ replica.OffloadRead
}

// offloadLine describes in one line whether a node has offloads, and why not.
func offloadLine(o *offload.State) string {
	var parts []string
	switch {
	case o.AttachMode != "":
		parts = append(parts, fmt.Sprintf("offloads attached by %s to %s", o.AttachMode, o.Device))
	case !o.Settled:
		parts = append(parts, "offloads not attached yet, still trying", o.Why)
	default:
		parts = append(parts, "no offloads", o.Why)
	}
	for _, f := range o.Failed {
		parts = append(parts, f.AttachMode+": "+f.Why)
	}
	if o.NoBroadcast != "" {
		parts = append(parts, "no broadcast: "+o.NoBroadcast)
	}
	if o.NoAck != "" {
		parts = append(parts, "no acknowledgement: "+o.NoAck)
	}
	if o.NoRead != "" && o.NoRead != o.NoAck {
		parts = append(parts, "no reads: "+o.NoRead)
	}
	if o.Fault != o.Why && o.Fault != o.NoBroadcast && o.Fault != o.NoAck && o.Fault != o.NoRead {
		parts = append(parts, o.Fault)
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}
