package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
)

// The names of the hidden commands that measure a cluster.
const (
	offloadClients = "offload-clients"
	paperClients   = "paper-clients"
)

// measureCluster makes a cluster, runs a [clientsCommand] with a task in the clients' namespace,
// and removes the cluster.
func measureCluster(ctx context.Context, cfg netns.Config, command string, task any, out io.Writer) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	input, err := json.Marshal(task)
	if err != nil {
		return err
	}
	l, err := netns.Up(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, netns.Down(context.WithoutCancel(ctx), cfg.Name)) }()
	c := l.Command(ctx, self, command)
	c.Stdin, c.Stdout, c.Stderr = bytes.NewReader(input), out, os.Stderr
	if err := c.Run(); err != nil {
		return fmt.Errorf("the clients: %w", err)
	}
	return nil
}

// clientsCommand is the measuring process: it reads a task and writes results.
func clientsCommand[T any](name string, measure func(ctx context.Context, task T, out, log io.Writer) error) *cobra.Command {
	return &cobra.Command{
		Use:    name,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var task T
			if err := json.NewDecoder(cmd.InOrStdin()).Decode(&task); err != nil {
				return fmt.Errorf("what to measure: %w", err)
			}
			return measure(cmd.Context(), task, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
}
