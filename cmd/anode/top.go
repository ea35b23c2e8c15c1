package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/wait"
)

// minInterval is as long as a node keeps its last status.
const minInterval = 500 * time.Millisecond

func topCommand() *cobra.Command {
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the cluster, and see who makes its load",
		Long: `Show the state and the traffic of all shards, again and again. Press q to quit.

  READS/S       reads and pages of scans; if the callers of a busy client share
                a read, each of its keys counts
  WRITES/S      transactions with writes, in each of their shards; those that a
                client has merged count one by one
  P99           99 % of them were answered within this time, from their arrival
                at the leader
  CONFL/S       commits that failed validation, because another transaction had
                changed what they had read; merged transactions count as one

Below the shards are the keys for which transactions conflict or wait, and the
problems, as in 'anode status'. Then follow the users and hosts that make the
load, and the busiest keys, from samples of the last 5 to 10 s:

  REQUESTS/S    their reads, writes and other requests
  BYTES/S       the size of these requests, and of the answers
  HOLDS UP      how many requests wait for their transactions, on average
  WITH          the hosts of a user, or the users at a host

A higher terminal shows more rows. You see only keys that you may read, and
other users only as an admin.

With -o json, print a line for each interval, with the fields of
'anode status -o json', "load", and from the second line on the "traffic" of
each shard, with its "contended" keys. It needs no terminal.

Exit codes:
  0  you have pressed q or Ctrl-C
  1  failure`,
		Example: `  anode top
  anode top --interval 5s -o json | jq '.shards[].traffic.writes_per_s'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case interval < minInterval:
				return fmt.Errorf("--interval is %v: must be at least %v", interval, minInterval)
			case outputOf(cmd) == "text" && (!isTerminal(os.Stdout) || !isTerminal(os.Stdin)):
				return errors.New("this is no terminal: use 'anode status', or 'anode top -o json'")
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			return withMonitor(ctx, cmd, func(m *client.Monitor) error {
				if outputOf(cmd) == "json" {
					return watch(ctx, m, interval, func(c *overview.Cluster) error { return printJSON(c) })
				}
				return watchOnTerminal(ctx, m, interval)
			})
		},
	}
	searchFlags(cmd)
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "time between two updates")
	return cmd
}

// watch shows the state of the cluster until the context ends.
func watch(ctx context.Context, m *client.Monitor, interval time.Duration, show func(*overview.Cluster) error) error {
	tick := time.Tick(interval)
	var before *overview.Cluster
	var at time.Time
	for {
		now := time.Now()
		s, err := m.Status(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		c := overview.New(&s)
		c.AddLoad()
		if before != nil {
			c.Rates(before, now.Sub(at))
		}
		if err := show(c); err != nil {
			return err
		}
		before, at = c, now
		if !wait.For(ctx, tick) {
			return nil
		}
	}
}

// What a terminal understands.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l" // an empty screen without a cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	topLeft     = "\x1b[H"
	endOfLine   = "\x1b[K\r\n"
	restOfPage  = "\x1b[J"
)

// watchOnTerminal draws the state until the user presses q or Ctrl-C.
func watchOnTerminal(ctx context.Context, m *client.Monitor, interval time.Duration) error {
	in := int(os.Stdin.Fd())
	before, err := term.MakeRaw(in)
	if err != nil {
		return fmt.Errorf("prepare the terminal: %w", err)
	}
	fmt.Print(enterScreen)
	defer func() {
		fmt.Print(leaveScreen)
		_ = term.Restore(in, before) // best effort
	}()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	go func() { // it ends with the process
		awaitQuit(os.Stdin)
		quit()
	}()
	return watch(ctx, m, interval, func(c *overview.Cluster) error {
		width, height, err := term.GetSize(int(os.Stdout.Fd()))
		if err != nil {
			return fmt.Errorf("size of the terminal: %w", err)
		}
		if width == 0 || height == 0 { // a container's terminal has no size at first
			width, height = 80, 24
		}
		lines := c.Screen(width, height-1, colour())
		_, err = fmt.Print(topLeft + strings.Join(lines, endOfLine) + endOfLine + restOfPage)
		return err
	})
}

// awaitQuit returns when the user presses q, Ctrl-C, Ctrl-D or Escape, or when the input ends.
func awaitQuit(in io.Reader) {
	key := make([]byte, 16)
	for {
		n, err := in.Read(key)
		if err != nil || n == 1 && strings.ContainsRune("qQ\x03\x04\x1b", rune(key[0])) {
			return
		}
	}
}

// terminalWidth returns the columns of the terminal, or 0 if the output is none.
func terminalWidth(output *os.File) int {
	width, _, _ := term.GetSize(int(output.Fd()))
	return width
}

// colour reports whether to use colours: on a terminal, unless NO_COLOR is set.
func colour() overview.Paint {
	return overview.Paint(isTerminal(os.Stdout) && os.Getenv("NO_COLOR") == "" &&
		os.Getenv("TERM") != "dumb")
}
