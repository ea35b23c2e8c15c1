package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
)

// adminFlags adds the flags of commands that call the admin endpoints of nodes.
func adminFlags(cmd *cobra.Command) {
	cmd.Flags().StringSlice("admin", []string{admin.DefaultAddr}, "admin `address` of a node, as host:port, or the path of its admin.sock [$ANODE_ADMIN]")
	fileFlag(cmd, "config", os.Getenv("ANODE_CONFIG"), "configuration `file` of a node, which has its admin address [$ANODE_CONFIG]")
}

// severalNodes is added to the help of commands that can ask several nodes at once.
const severalNodes = `

To ask several nodes, separate their admin addresses by commas.`

// onItsHost is added to the help of commands that change a node.
const onItsHost = `

Run the command on the host of the node, as root or as the user of the node: it
goes to admin.sock in the data directory.`

// adminAddresses reads the flags, the environment and the file of --config.
func adminAddresses(cmd *cobra.Command) ([]string, error) {
	f := cmd.Flags()
	path, err := configPath(cmd)
	if err != nil {
		return nil, err
	}
	var addrs []string
	if f.Changed("admin") {
		if addrs, err = f.GetStringSlice("admin"); err != nil {
			return nil, err
		}
	}
	if usesInstalled(cmd, "admin", "ANODE_ADMIN") {
		path = installedFile
	}
	return config.LoadAdmin(path, addrs)
}

// adminAddress is adminAddresses for commands that ask one node.
func adminAddress(cmd *cobra.Command) (string, error) {
	addrs, err := adminAddresses(cmd)
	if err == nil && len(addrs) != 1 {
		err = fmt.Errorf("%s asks one node: set --admin to one of %s", cmd.CommandPath(), strings.Join(addrs, ", "))
	}
	if err != nil {
		return "", err
	}
	return addrs[0], nil
}

// askNodes calls ask for one node after the other, and returns all errors.
func askNodes(addrs []string, ask func(*adminclient.Client) error) (failed error) {
	for _, addr := range addrs {
		failed = errors.Join(failed, ask(adminclient.New(addr)))
	}
	return failed
}

// problemLines formats problems, in their order. A problem that several shards have in common is
// one line, with the time at which the first of them had it.
func problemLines(all []admin.Problem) (lines []string) {
	for i, first := range all {
		same := func(p admin.Problem) bool { return p.Text == first.Text }
		if slices.ContainsFunc(all[:i], same) {
			continue
		}
		var shards []string
		line, since := first.Text, first.Since
		for _, p := range all[i:] {
			if same(p) && p.Shard != nil {
				shards = append(shards, fmt.Sprint(uint32(*p.Shard)))
			}
			if same(p) && p.Since.Before(since) {
				since = p.Since
			}
		}
		if len(shards) > 0 {
			line = "shard " + strings.Join(shards, ",") + ": " + line
		}
		if !since.IsZero() {
			line += " (since " + since.Local().Format(time.DateTime) + ")"
		}
		lines = append(lines, printable.Line(line))
	}
	return lines
}

// unreadyLines formats the problems because of which a node is not ready.
func unreadyLines(all []admin.Problem) []string {
	return problemLines(slices.DeleteFunc(slices.Clone(all), func(p admin.Problem) bool { return p.Severity == admin.Warning }))
}

// printAccess prints for a node that encrypts what its clients do.
func printAccess(out io.Writer, n *admin.NodeStatus) {
	if a := &n.Access; a.Encryption != "" && a.Encryption != wire.EncryptionOff.String() {
		printable.Fprintf(out, "\nnode %s: encryption %s%s%s\n", n.Node, a.Encryption, overview.AccessWords(a), overview.LastSteps(a))
	}
}
