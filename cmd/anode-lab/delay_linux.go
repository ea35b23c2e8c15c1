package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
)

// delayIsOn is what the process writes that delays a cluster's packets, as soon as it does.
const delayIsOn = "the delay is on\n"

// startDelay starts the process that delays the packets of a cluster. It ends when the cluster is
// removed.
func startDelay(ctx context.Context, l *netns.Lab, name string, by time.Duration) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c := l.Command(context.WithoutCancel(ctx), self, "delay", "--name", name, "--by", by.String())
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // signals to this process do not reach it
	out, err := c.StdoutPipe()
	if err != nil {
		return err
	}
	c.Stderr = c.Stdout
	if err := c.Start(); err != nil {
		return err
	}
	if said, _ := bufio.NewReader(out).ReadString('\n'); said != delayIsOn {
		return fmt.Errorf("delay packets: %s", said)
	}
	return nil
}

// delayCommand is the process that delays packets.
func delayCommand() *cobra.Command {
	var name string
	var by time.Duration
	cmd := &cobra.Command{
		Use:    "delay",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			l, err := netns.Open(name)
			if err != nil {
				return err
			}
			d, err := l.Delay(by)
			if err != nil {
				return err
			}
			fmt.Fprint(cmd.OutOrStdout(), delayIsOn)
			<-ctx.Done()
			return d.Close()
		},
	}
	nameFlag(cmd, &name)
	cmd.Flags().DurationVar(&by, "by", 0, "time that each packet takes")
	return cmd
}
