package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/backupage"
)

func podBackupCommand() *cobra.Command {
	var keep time.Duration
	cmd := &cobra.Command{
		Use:   "backup DIR",
		Short: "Back up the node of this pod",
		Long: `Run 'anode backup --follow' into the subdirectory of DIR that has the founding
number of the cluster as its name. Try again after any failure: a container that
ends would make its pod unready.` + hookExitCodes,
		Example: "  anode statefulset backup --keep 7d /backup",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop, _ := asDaemon(cmd)
			defer stop()
			for said := ""; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
				if err := backUpPod(ctx, cmd, args[0], keep); err != nil && err.Error() != said {
					said = err.Error()
					fmt.Fprintln(cmd.ErrOrStderr(), message(explainBackup(err)))
				}
			}
			return nil
		},
	}
	backupFlags(cmd, &keep)
	return cmd
}

func backUpPod(ctx context.Context, cmd *cobra.Command, dir string, keep time.Duration) error {
	r, err := newBackupRun(cmd, backupage.Follow, keep)
	if err != nil {
		return err
	}
	defer r.close()
	bootstrap, err := backup.Bootstrap(r.node)
	if bootstrap == 0 {
		return cmp.Or(err, errors.New("the backup waits until the node has joined its cluster"))
	}
	if err := r.begin(filepath.Join(dir, fmt.Sprintf("%016x", bootstrap))); err != nil {
		r.tellNode(time.Time{})
		return err
	}
	return r.follow(ctx)
}
