package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/rollout"
	"github.com/anodekv/anode/internal/wait"
)

// apiPatience is for how long the API server of Kubernetes may fail. It may be restarting.
const apiPatience = 2 * time.Minute

func podReplaceCommand() *cobra.Command {
	var account string
	cmd := &cobra.Command{
		Use:     "replace NAME --account DIRECTORY",
		Short:   "Replace the outdated pods of a StatefulSet",
		Long:    "Evict the outdated pods of a StatefulSet, each when all others are ready." + hookExitCodes,
		Example: "  anode statefulset replace db --account /account",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := rollout.NewAPI(net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")), account)
			if err != nil {
				return fmt.Errorf("read the service account: %w", err)
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			return replacePods(ctx, api, args[0])
		},
	}
	// An image without this command fails at the flag. With arguments alone it would print its help
	// and succeed.
	cmd.Flags().StringVar(&account, "account", "", "`directory` with ca.crt, namespace and token of a service account")
	return cmd
}

func replacePods(ctx context.Context, api *rollout.API, set string) error {
	for said, answered := "", time.Now(); ; {
		progress, err := rollout.Step(ctx, api, set)
		switch {
		case err == nil && progress == "":
			return nil
		case err == nil:
			answered = time.Now()
		case time.Since(answered) > apiPatience:
			return fmt.Errorf("%w\nHint: this job needs its Role, and has to reach the API server; then repeat the upgrade", err)
		default:
			progress = "waiting: " + err.Error()
		}
		if progress != said {
			said = progress
			fmt.Fprintln(os.Stderr, said)
		}
		if !wait.Sleep(ctx, 2*lookEvery) {
			return ctx.Err()
		}
	}
}
