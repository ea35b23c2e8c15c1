package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/parse"
)

const restoreHelp = `Restore the keys of a dump into an empty cluster. The cluster may have another
number of shards than the one that was dumped. The whole file is checked before
the first write. With - as FILE, read standard input, by way of a file in
$TMPDIR.

With the DIR of 'anode backup', restore all keys as they were at the time that
--at names, or at the end of the backup: everything that was committed by then,
and nothing else. The time is compared with commit timestamps. The command first
makes a dump in $TMPDIR, which needs room for twice the data. --check also
prints all times that the backup has, and its gaps.

A dump or a backup that is known to lack writes is checked or restored only
with --incomplete.

With --users, also restore the users and their permissions as they were at that
time. A credential stays revoked if any part of the backup has its revocation.
Each backup has the users. A dump has them if it was taken with --users.

Keys keep the time at which they expire. If it has passed, they are left out.

The shards are closed to other clients until the restore has ended, also if it
is interrupted. With --resume, continue an interrupted restore. Keys that have
the value of the dump are skipped, and a key with another value ends the
restore. In a cluster that is open and has keys, --resume writes no key, and
fails unless all keys of the dump are there. With --abandon, give the restore
up: the shards open with the keys that it has written.

With --shard, restore one shard that has lost its data, in the cluster that was
dumped. No shard is closed. Only missing keys of the slots that it owns now are
written. The other shards are newer than the dump: transactions over several
shards can come back in part, and deleted keys can come back. A Redis collection
comes back with its elements on other shards, unless it exists under another
name. To find out, the restore reads all keys. A shard that has never lost data
gets no keys, unless slots have moved in the cluster.

Exit codes:
  0  success
  1  failure; the message says whether keys were written, and how to continue`

func restoreCommand() *cobra.Command {
	var r restoreRun
	cmd := &cobra.Command{
		Use:   "restore FILE|DIR",
		Short: "Restore a dump, or a backup as of any time",
		Long:  restoreHelp,
		Example: `  anode restore --check monday.anode
  anode restore monday.anode
  zcat monday.anode.gz | anode restore -
  anode restore --resume monday.anode
  anode restore --abandon
  anode restore --shard 0 monday.anode
  anode restore --at 2026-12-17T20:17:49Z /backup`,
		Args: func(cmd *cobra.Command, args []string) error {
			if r.abandon && len(args) > 0 {
				return errors.New("--abandon takes no file: it gives up the restore that has closed the cluster")
			}
			if r.abandon {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		ValidArgsFunction: completeFirst(cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.cmd = cmd
			if r.abandon {
				return withAllKeys(cmd, r.giveUp)
			}
			path, err := pathArgument(args[0])
			if err != nil {
				return err
			}
			if info, err := os.Stat(path); err == nil && info.IsDir() {
				return r.backup(path)
			}
			if r.at != "" {
				return fmt.Errorf("%s is no directory: --at needs that of a backup, because a dump shows only one time", path)
			}
			return r.dump(path)
		},
	}
	clientFlags(cmd, "time limit of each transaction")
	cmd.Flags().StringVar(&r.at, "at", "", "`time` to restore from a backup, such as 2026-12-17T20:17:49Z; the end of the backup by default")
	cmd.Flags().BoolVar(&r.check, "check", false, "only check the dump or the backup")
	cmd.Flags().BoolVar(&r.resume, "resume", false, "continue an interrupted restore")
	cmd.Flags().Uint32Var(&r.shard, "shard", 0, "`number` of the only shard to restore; writes only missing keys")
	cmd.Flags().BoolVar(&r.incomplete, "incomplete", false, "accept a dump or a backup that is known to lack writes")
	cmd.Flags().BoolVar(&r.users, "users", false, "also restore the users and their permissions; needs an admin")
	cmd.Flags().BoolVar(&r.abandon, "abandon", false, "give up a restore, and open the shards with the keys that it has written")
	cmd.MarkFlagsMutuallyExclusive("check", "resume", "shard", "abandon")
	for _, other := range []string{"at", "incomplete", "users"} {
		cmd.MarkFlagsMutuallyExclusive("abandon", other)
	}
	return cmd
}

// restoreRun is one run of the command.
type restoreRun struct {
	cmd           *cobra.Command
	at            string
	resume, check bool
	incomplete    bool
	abandon       bool
	users         bool
	shard         uint32
}

func (r *restoreRun) oneShard() bool { return r.cmd.Flags().Changed("shard") }

// dump restores a dump.
func (r *restoreRun) dump(path string) error {
	file, err := dump.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	whole, err := file.Verify()
	if err != nil {
		return err
	}
	for _, warning := range whole.Unreserved.Warnings() {
		fmt.Fprintln(os.Stderr, warning)
	}
	if r.users && whole.Users == nil {
		return errors.New("the dump was taken without --users, and has none; nothing was written\n" +
			"Hint: restore it without --users; `anode user sync` reads a list of users")
	}
	result, lacks := "ok", r.checkComplete(&whole)
	if len(whole.Incomplete) > 0 {
		result = "incomplete"
	}
	if r.check {
		return errors.Join(lacks, printSummary(os.Stdout, outputOf(r.cmd), result, &whole, backupTimes{}))
	}
	for _, i := range incompleteShards(&whole.Head) {
		fmt.Fprintln(os.Stderr, &i)
	}
	if lacks != nil {
		return lacks
	}
	return r.write(file, &whole)
}

// checkComplete refuses a dump of shards without a leader, unless --incomplete accepts it.
func (r *restoreRun) checkComplete(whole *dump.Summary) error {
	if len(whole.Incomplete) == 0 || r.incomplete {
		return nil
	}
	var shards []uint32
	for _, i := range whole.Incomplete {
		shards = append(shards, i.Shard)
	}
	return refuseIncomplete(fmt.Errorf("the dump is not complete: %s had no leader", overview.ShardList(shards)), whole.Pairs)
}

func refuseIncomplete(lacks error, keys uint64) error {
	return fmt.Errorf("%w\nHint: nothing was written; `anode restore --incomplete` restores the %d keys that it has", lacks, keys)
}

// giveUp opens the shards that a restore has closed.
func (r *restoreRun) giveUp(ctx context.Context, db *client.Client, timeout time.Duration) error {
	closed, err := dump.Abandon(ctx, db, timeout)
	if err != nil {
		return err
	}
	result, text := "abandoned", "abandoned: the shards serve the keys that the restore has written"
	if !closed {
		result, text = "unchanged", "unchanged: no restore has closed a shard"
	}
	return printResult(r.cmd, map[string]string{"result": result}, "%s\n", text)
}

// write restores a dump that has been verified.
func (r *restoreRun) write(file *dump.File, whole *dump.Summary) error {
	if err := r.checkUsers(&whole.Head); err != nil {
		return err
	}
	return withAllKeys(r.cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
		to := dump.Restore{DB: db, File: file, Whole: *whole, Timeout: timeout, Resume: r.resume, Progress: longProgress()}
		valid := 0
		if r.users {
			to.Flags = "--users "
			to.Finish = func() (err error) {
				valid, err = r.restoreUsers(&whole.Head)
				return err
			}
		}
		if r.incomplete {
			to.Flags += "--incomplete "
		}
		if reach := reachFlags(r.cmd); reach != nil {
			to.Flags += typed(r.cmd, reach...) + " "
		}
		if r.oneShard() {
			intact, err := r.shardIsIntact(ctx, timeout)
			if err != nil {
				return err
			}
			to.Shard, to.Intact = &r.shard, intact
		}
		counts, err := to.Run(ctx)
		if err != nil {
			return err
		}
		return printRestored(r.cmd, whole.Pairs, counts, valid)
	})
}

// backup makes a dump from a backup, and restores that. After a failure the dump stays, so that the
// restore can be continued.
func (r *restoreRun) backup(dir string) error {
	at, err := parseTime(r.at)
	if err != nil {
		return err
	}
	from, err := backup.Open(dir)
	if err != nil {
		return err
	}
	if r.check {
		var out io.Writer
		if outputOf(r.cmd) == "json" { // only that shows the checksum of the dump, which takes long
			out = io.Discard
		}
		_, err := r.replay(from, at, out)
		return err
	}
	if !r.resume && !r.oneShard() {
		// The dump can take long, so this is checked now and not only after it.
		if err := withAllKeys(r.cmd, dump.CheckEmpty); err != nil {
			return err
		}
	}
	ctx, stop := untilSignal(r.cmd)
	defer stop()
	r.cmd.SetContext(ctx) // so that no signal is lost between the steps
	f, err := os.CreateTemp("", "anode-restore-*.dump")
	if err != nil {
		return err
	}
	// A replay cannot be canceled, so a signal ends the process.
	keep := context.AfterFunc(ctx, func() {
		err := errors.New("the restore was interrupted; nothing was written")
		fmt.Fprintln(os.Stderr, message(errors.Join(err, os.Remove(f.Name()))))
		os.Exit(exitFailure)
	})
	defer keep()
	s, err := r.replay(from, at, f)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	fmt.Fprintf(os.Stderr, "restoring %d keys as of %s\n", s.Pairs, time.Unix(0, s.Time).UTC().Format(time.RFC3339Nano))
	if !keep() {
		select {} // the process is about to exit
	}
	file, err := dump.Open(f.Name())
	if err != nil {
		return err
	}
	defer file.Close()
	if err := r.write(file, &s); err != nil {
		return fmt.Errorf("%w\nNote: %s has the dump of that time; delete it when it is no longer needed", err, f.Name())
	}
	return os.Remove(f.Name())
}

// replay makes the dump of a backup, and says what the backup lacks. With --check it prints the
// result.
func (r *restoreRun) replay(from *backup.Archive, at time.Time, out io.Writer) (dump.Summary, error) {
	s, err := from.Dump(at, out, longProgress())
	if isFull(err) {
		err = fmt.Errorf("%w\nHint: set TMPDIR to a directory with room for twice the data", err)
	}
	if err != nil {
		return s, err
	}
	times := from.Times()
	has := backupTimes{times, times.Gaps(), from.Behind(times.Last().To)}
	printGaps(os.Stderr, has.Gaps)
	for _, damage := range from.Damaged {
		fmt.Fprintln(os.Stderr, "warning:", damage)
	}
	var lacks error
	if from.Restoring {
		lacks = errors.New("the backup is not complete: at that time a restore into the cluster had begun and not ended")
	}
	if at.IsZero() {
		end := time.Unix(0, s.Time)
		if len(has.Behind) > 0 {
			fmt.Fprintln(os.Stderr, "warning:", describeBehind(has.Behind, times))
		}
		if early := from.End().Sub(end); early > 0 {
			fmt.Fprintf(os.Stderr, "warning: the last %v of the backup cannot be restored, because it lacks the outcome of a transaction\n", early)
		}
		lacks = errors.Join(lacks, from.Lacks(end))
	}
	result := "ok"
	if lacks != nil {
		result = "incomplete"
		if r.incomplete {
			fmt.Fprintln(os.Stderr, "warning:", lacks)
		} else {
			err = refuseIncomplete(lacks, s.Pairs)
		}
	}
	if r.check {
		err = errors.Join(err, printSummary(os.Stdout, outputOf(r.cmd), result, &s, has))
	}
	return s, err
}

// parseTime reads the time of --at. Without a time zone, it is that of this machine.
func parseTime(text string) (t time.Time, err error) {
	if text == "" {
		return t, nil
	}
	if t, err = parse.Time(text, time.Local); err != nil {
		return t, fmt.Errorf("--at is %q: %w", text, err)
	}
	return t, nil
}

func printRestored(cmd *cobra.Command, keys uint64, c dump.Counts, credentials int) error {
	text := fmt.Sprintf("restored: %d of %d keys written; %d existed already, %d exist with another value and were not changed\n",
		c.Written, keys, c.Same, c.Left)
	if c.Expired > 0 {
		text += fmt.Sprintf("%d keys have expired and were not written\n", c.Expired)
	}
	if c.Renamed > 0 {
		text += fmt.Sprintf("%d Redis keys exist under another name and were not written\n", c.Renamed)
	}
	if credentials > 0 {
		text += fmt.Sprintf("users are restored; valid credentials: %d\n", credentials)
	}
	return printResult(cmd, struct {
		Result string `json:"result"`
		Keys   uint64 `json:"keys"`
		dump.Counts
		Credentials int `json:"credentials,omitempty"`
	}{"restored", keys, c, credentials}, "%s", text)
}
