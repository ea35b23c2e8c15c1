package main

import (
	"bytes"
	"context"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/logqueue"
	"github.com/anodekv/anode/internal/printable"
)

// flushWait is how long a process that ends waits for its last lines.
const flushWait = 2 * time.Second

// asDaemon makes a command that runs until it is stopped independent of its terminal and its log.
// Writes to the outputs of cmd never wait from now on. It returns a log in the format of --output,
// and a context that ends with SIGINT or SIGTERM.
func asDaemon(cmd *cobra.Command) (context.Context, context.CancelFunc, *slog.Logger) {
	// Without these signals a write to a closed pipe fails, and one from the background succeeds.
	signal.Ignore(syscall.SIGPIPE, syscall.SIGTTOU)
	output := outputOf(cmd)
	note := func(dropped int, why error) []byte {
		var line bytes.Buffer
		newLog(&line, output).Warn("lines of the log were dropped", "count", dropped, "error", why)
		return line.Bytes()
	}
	cmd.SetOut(logqueue.New(os.Stdout, note))
	cmd.SetErr(logqueue.New(os.Stderr, note))
	log.SetOutput(cmd.ErrOrStderr()) // of libraries
	logger := newLog(cmd.ErrOrStderr(), output)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			logger.Info("SIGHUP is ignored: the configuration is read only at the start, and SIGTERM stops")
		}
	}()
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	return ctx, stop, logger
}

// newLog returns a log in the format of --output.
func newLog(w io.Writer, output string) *slog.Logger {
	w = printable.Quoted(w)
	if output == "json" {
		return slog.New(slog.NewJSONHandler(w, nil))
	}
	return slog.New(slog.NewTextHandler(w, nil))
}

// flushOutput waits a little for the last lines of a daemon.
func flushOutput(cmd *cobra.Command) {
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if queue, ok := w.(*logqueue.Writer); ok {
			queue.Flush(flushWait)
		}
	}
}
