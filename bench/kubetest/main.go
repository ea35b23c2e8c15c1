// Command kubetest has the programs that .ci/kubernetes needs besides Kubernetes:
//
//	kubetest pause         holds the namespaces of a pod
//	kubetest dns ADDRESS   serves the names of pods
//	kubetest bank          moves money between accounts; any error is a failure
//	kubetest bank outage   the same, but transactions may fail
//
// Each runs until SIGTERM, and for at most half an hour.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := run(strings.Join(os.Args[1:], " ")); err != nil {
		log.Fatal(err)
	}
}

func run(command string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	switch name, arg, _ := strings.Cut(command, " "); name {
	case "pause":
		<-ctx.Done()
		return nil
	case "dns":
		return serveNames(ctx, arg, os.Stdin)
	case "bank":
		return runBank(ctx, arg == "outage")
	}
	return fmt.Errorf("unknown command %q", command)
}
