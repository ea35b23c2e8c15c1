package main

import (
	"context"
	"os/exec"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/launch"
)

// cliRows are templates for `anode` and for redis-cli, with one caller.
var cliRows = []struct {
	data         sizes
	ours, theirs string
}{
	{texts, "get $key", "GET $key"},
	{texts, "get 1000*$any", "MGET 1000*$any"},
	{texts, "put $key $value", "SET $key $value"},
	{texts, "append $tmp $value ; delete $tmp", "APPEND $tmp $value ; DEL $tmp"},
	{texts.small(), "cas --absent $tmp v ; cas --delete $tmp v", "SETNX $tmp v ; DEL $tmp"},
	{numbers, "add $key 1", "INCR $key"},
	{texts, "scan $prefix", "MGET 100*$any"},
	{texts.small(), "scan string-small/", "MGET 10240*$any"},
	{texts.small(), "count $prefix", "KEYS $pattern"},
	{texts.small(), "watch --follow --limit 1 $prefix", "MGET 100*$any"},
	{texts.small(), "txn < get $key & put $key $value", "EVAL $swap 1 $key $value"},
	{texts.small(), "txn < 1000*put,$any,$value,&", "MSET 1000*$any,$value"},
	{texts.small(), "txn < 1000*put,$new,$value,& ; delete --prefix $tmp", "-n 2 MSET 1000*$new,$value ; -n 2 FLUSHDB"},
	{texts.small(), "shell < 100*get,$any,&", "< 100*GET,$any,&"},
	{texts.small(), "shell < 100*put,$any,$value,&", "< 100*SET,$any,$value,&"},
	{everything, "dump $serial", "--rdb $serial"},
	{everything, "backup --config n0.yaml $serial", "--rdb $serial"},
}

// everything is for commands that read all datasets.
var everything = sizes{{name: "all", keys: 1}}

func cliFeatures() (all []feature) {
	ours := func(b *testbed) []string { return []string{b.anode.Program} }
	theirs := func(b *testbed) []string {
		host, port, _ := strings.Cut(b.redis.primary, ":")
		return []string{"redis-cli", "-e", "-h", host, "-p", port}
	}
	for _, row := range cliRows {
		for _, data := range row.data {
			all = append(all, feature{"cli", row.ours, data, 1, running(ours, row.ours), running(theirs, row.theirs), "`redis-cli " + row.theirs + "`"})
		}
	}
	return all
}

// running is the side that starts a program for each round trip of a template. What follows a "<"
// is its standard input, with a line for each command. It runs in the cluster's directory.
func running(program func(*testbed) []string, text string) side {
	t := parseTemplate(text)
	return func(ctx context.Context, b *testbed, c *caller) (operation, error) {
		return func() error {
			c.next()
			for _, trip := range t {
				args := program(b)
				for _, command := range trip {
					for _, word := range command {
						args = append(args, c.expand(word))
					}
					args = append(args, "\n")
				}
				args, input := args[:len(args)-1], ""
				if i := slices.Index(args, "<"); i >= 0 {
					args, input = args[:i], strings.Join(args[i+1:], " ")+"\n"
				}
				cmd := exec.CommandContext(ctx, args[0], args[1:]...)
				cmd.Dir, cmd.Stdin = b.anode.Dir, strings.NewReader(input)
				// It inherits no variable, because one could choose another cluster.
				cmd.Env = []string{"ANODE_SERVERS=" + strings.Join(b.anode.Servers(), ",")}
				p, err := launch.Start(cmd, 1000)
				if err != nil {
					return err
				}
				if err := p.Wait(); err != nil {
					return p.Explain(err)
				}
			}
			return nil
		}, nil
	}
}
