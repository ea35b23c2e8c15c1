package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
)

func configCommand() *cobra.Command {
	cmd := parentCommand("config", "Create and check configuration files and keys", "")
	cmd.AddCommand(configCheckCommand(), configExampleCommand(), configKeysCommand())
	return cmd
}

func configCheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a configuration file",
		Long: `Check a configuration file, and print all mistakes in it.

The file is read as 'anode serve' reads it, with the same environment
variables. Nothing is started and nothing is written. A node that already has
data goes on with some mistakes, such as "shards: 010". They are warnings then.

Exit codes:
  0  a node can start from the file
  1  there are mistakes`,
		Example: `  anode config check /etc/anode/anode.yaml
  anode config check --node n2 anode.yaml`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := config.LoadNode(args[0], changed(cmd, "node"))
			if err != nil {
				return err
			}
			if err := s.CheckReach(cmd.Context()); err != nil {
				return fmt.Errorf("config %s: %w", args[0], err)
			}
			c := &s.Server
			ofDisk, err := s.CheckFileSystem()
			if err != nil { // the file may be meant for another host
				ofDisk = []string{"the node would not start on this host: " + err.Error()}
			}
			printWarnings(append(s.Warnings, ofDisk...))
			c.Topology = config.Present(c)
			shards := 0
			for _, g := range c.Topology.Groups {
				shards += min(len(g.Members), 1) // a removed shard has none
			}
			if outputOf(cmd) == "json" {
				return printJSON(map[string]any{
					"node": c.Name, "nodes": len(c.Topology.Nodes), "shards": shards, "keys": !c.Keys.Open(),
					"encryption": c.Encryption.String(),
				})
			}
			if len(c.Topology.Groups) == 0 {
				printable.Fprintf(os.Stdout, "%s: ok: node %s, which joins a cluster\n", args[0], c.Name)
			} else {
				printable.Fprintf(os.Stdout, "%s: ok: node %s of %d, %d %s\n", args[0], c.Name, len(c.Topology.Nodes), shards, overview.Plural(shards, "shard", "shards"))
			}
			for _, setting := range s.Recalled {
				fmt.Println("kept by the data directory:", printable.Line(setting))
			}
			if c.Keys.Open() {
				fmt.Fprintln(os.Stderr, "warning: key-file is not set, so everybody who reaches the node can read and write")
			} else if c.Provisional {
				fmt.Println("encryption is not set: it is required in a new cluster, and otherwise that of the running nodes")
			} else if !s.IsSet("encryption") && c.Encryption != wire.EncryptionRequired {
				fmt.Fprintf(os.Stderr, "warning: encryption is not set, and the node has %v, which allows plaintext; see docs/access.md\n", c.Encryption)
			}
			return nil
		},
	}
	cmd.Flags().String("node", "", "`name` of the node that reads the file [$ANODE_NODE]")
	return cmd
}

func configExampleCommand() *cobra.Command {
	var hosts []string
	var shards int
	cmd := &cobra.Command{
		Use:   "example",
		Short: "Print a configuration file",
		Long: `Print a configuration file for a cluster, with comments on all settings.

Give one host for each node. A host that is given several times runs several
nodes. With -o json, print the file as one line of JSON, without comments. A
node reads that as well.

The file requires encryption, and names the key file /etc/anode/keys, which
'anode config keys' creates. ANODE_KEY_FILE or --key-file names another.

Exit codes:
  0  success
  1  failure`,
		Example: `  anode config example > anode.yaml
  anode config example --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --shards 8`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("shards") {
				shards = config.FewestShards(len(hosts))
			}
			file, err := config.Example(hosts, shards)
			if err == nil && outputOf(cmd) == "json" {
				file, err = config.JSON(file)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Print(file)
			return err
		},
	}
	cmd.Flags().StringSliceVar(&hosts, "hosts", []string{"127.0.0.1", "127.0.0.1", "127.0.0.1"}, "`host` of each node, separated by commas")
	cmd.Flags().IntVar(&shards, "shards", 0, "number of shards of a new cluster; the default is one for every three hosts")
	return cmd
}

func configKeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Print new keys for a cluster",
		Long: `Print a key file with a new replica key and a new client key.

Nodes need both keys, and anyone who has the replica key can act as a node. The
line that begins with "client:" may do everything else: keep it for operators,
and give each program a credential with 'anode user add'.

With -o json, print the keys as one line, which is not a key file. If standard
output is a file that other users can read, the command makes it private first.

Exit codes:
  0  success
  1  failure`,
		Example: `  anode config keys > keys
  (umask 077; grep ^client: keys > client-keys)`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			keys := keyfile.NewKeys()
			format := "replica: %x\nclient: %x\n"
			if outputOf(cmd) == "json" {
				format = `{"replica":"%x","client":"%x"}` + "\n"
			}
			if err := makePrivate(os.Stdout); err != nil {
				printWarnings([]string{fmt.Sprintf("other users can read the keys: %v; run chmod 0600 on the file", err)})
			}
			_, err := fmt.Printf(format, keys.Replica, keys.Client)
			return err
		},
	}
	return cmd
}

// makePrivate takes the permissions of other users from a regular file, which a shell has created
// with its umask.
func makePrivate(f *os.File) error {
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
		return f.Chmod(0o600)
	}
	return nil
}
