package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/backupage"
	"github.com/anodekv/anode/shard/server"
)

func backupCommand() *cobra.Command {
	var follow bool
	var keep time.Duration
	cmd := &cobra.Command{
		Use:   "backup {--config FILE | --data-dir DIRECTORY} DIR",
		Short: "Back up the data of a node, for point-in-time recovery",
		Long: `Back up the data of a node that runs on this machine. 'anode restore --at TIME
DIR' restores the state that the cluster had at any time of the backup.

The backup consists of the checkpoints and journals of the node's shards, in
DIR/NODE. To extend it, run the command again, or keep it running with --follow.
The times between two backups are restorable, too, if the node has not removed
the journal meanwhile; --follow makes sure of that. The command prints the
times that DIR can restore, and the gaps between them. --keep never deletes the
last of these times.

If each node has only some of the shards, back up several nodes. They can use
the same DIR, or you can copy their directories into one. The backup follows
when shards come to the node or leave it, also when shards are added or removed.
Start it on a new node before the node gets shards, or it can have a gap there.

On the file system of the data directory, most files are linked, which takes no
time. They take space as soon as the node does not need them any more, and they
are lost with the disk. So choose a DIR on another disk, where files are copied.

Exit codes:
  0  the backup has all that the node's shards acknowledged before the command
  1  failure; what the message does not name is saved, and earlier parts are
     not touched`,
		Example: `  anode backup --config /etc/anode/anode.yaml /backup
  anode backup --config /etc/anode/anode.yaml --follow --keep 7d /backup`,
		DisableFlagsInUseLine: true,
		Args:                  cobra.ExactArgs(1),
		ValidArgsFunction:     completeFirst(cobra.ShellCompDirectiveFilterDirs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("keep") && keep <= 0 {
				return fmt.Errorf("--keep is %v: must be positive, such as 7d", keep)
			}
			into, err := pathArgument(args[0])
			if err != nil {
				return err
			}
			if into == "-" {
				return errors.New("a backup is a directory, and cannot go to standard output: name one, or use 'anode dump'")
			}
			mode := backupage.Once
			if follow {
				mode = backupage.Follow
			}
			r, err := newBackupRun(cmd, mode, keep)
			if err != nil {
				return err
			}
			defer r.close()
			if err := r.begin(into); err != nil {
				return explainBackup(err)
			}
			if follow && shellOf(cmd) == nil {
				ctx, stop, _ := asDaemon(cmd)
				defer stop()
				return r.follow(ctx)
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			if follow {
				return r.follow(ctx)
			}
			return explainBackup(r.once(ctx))
		},
	}
	backupFlags(cmd, &keep)
	cmd.Flags().BoolVar(&follow, "follow", false, "continue until the command is interrupted")
	return cmd
}

func backupFlags(cmd *cobra.Command, keep *time.Duration) {
	serveFlags(cmd)
	cmd.Flags().DurationVar(keep, "keep", 0, "delete what is only needed for times that are longer ago than this `duration`")
	cmd.Flags().Duration("timeout", config.DefaultTimeout, "time limit for answers of the cluster [$ANODE_TIMEOUT]")
}

// backupRun is one run of the command.
type backupRun struct {
	*backup.Backup
	cmd   *cobra.Command // for its outputs
	mode  backupage.Mode
	node  *server.Config
	reach config.Client
	db    *client.Client
	asked []string // the servers with which db was opened
	into  string
	keep  time.Duration
	began time.Time
	clock keepClock
	// told is the last time that the node was told. untold and held say that the warnings about
	// that, and about --keep, are printed.
	told         time.Time
	untold, held bool
	// keptKeyFile is the one that the data directory names, if no setting does.
	keptKeyFile string
}

// newBackupRun reads the configuration.
func newBackupRun(cmd *cobra.Command, mode backupage.Mode, keep time.Duration) (*backupRun, error) {
	load, path := config.LoadServe, cmd.Flag("config").Value.String()
	if cmd.Flags().Changed("config") { // an empty name is a mistake then
		load = config.LoadNode
	} else if path == "" && !cmd.Flags().Changed("data-dir") && os.Getenv("ANODE_DATA_DIR") == "" {
		return nil, errors.New("name the node's file with --config, or its data directory with --data-dir")
	}
	settings, err := load(path, changed(cmd, "node", "data-dir", "key-file"))
	if err != nil {
		return nil, err
	}
	r := &backupRun{cmd: cmd, mode: mode, node: &settings.Server, keep: keep, began: time.Now()}
	if !settings.IsSet("key-file") {
		r.keptKeyFile = settings.KeyFile()
	}
	r.reach, err = r.loadClient()
	return r, err
}

func (r *backupRun) loadClient() (config.Client, error) {
	flags := changed(r.cmd, "key-file", "timeout")
	if r.keptKeyFile != "" {
		flags["key-file"] = r.keptKeyFile
	}
	return config.LoadClient(r.cmd.Flag("config").Value.String(), flags)
}

func (r *backupRun) begin(into string) (err error) {
	r.into = into
	r.Backup, err = backup.Begin(r.node, into)
	return err
}

func (r *backupRun) close() {
	if r.Backup != nil {
		r.Backup.Close()
	}
	if r.db != nil {
		_ = r.db.Close()
	}
}

// servers returns whom to ask: those of the configuration, unless other nodes have come since.
func (r *backupRun) servers() []string {
	var all []string
	known := r.cmd.Flag("config").Value.String() != ""
	for _, n := range r.Topology().Nodes {
		all = append(all, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
		listed, _ := r.node.Topology.Node(n.Name)
		known = known && listed.Host == n.Host && listed.Port == n.Port
	}
	if known {
		return r.reach.Servers
	}
	return all
}

// connect opens the client, unless it is open and has the present keys and addresses. A client
// cannot follow nodes that have all moved at once.
func (r *backupRun) connect(ctx context.Context) error {
	servers := r.servers()
	outdated := !slices.Equal(servers, r.asked)
	// The keys may have been changed. A file that is being written has to wait for the next
	// timestamp.
	if now, err := r.loadClient(); err == nil && (!bytes.Equal(now.Key, r.reach.Key) || !bytes.Equal(now.AlsoKey, r.reach.AlsoKey)) {
		r.reach, outdated = now, true
	}
	if outdated && r.db != nil {
		_ = r.db.Close() // it has written nothing
		r.db = nil
	}
	if r.db == nil {
		reach := r.reach
		reach.Servers, r.asked = servers, servers
		db, err := openClient(ctx, &reach)
		if err != nil {
			return err
		}
		r.db = db
	}
	return nil
}

// timestamp writes an entry to each shard of the cluster. The shards' clocks reach the time that it
// returns, and everything that was acknowledged before has an earlier one.
func (r *backupRun) timestamp(ctx context.Context) (time.Time, error) {
	if err := r.connect(ctx); err != nil {
		return time.Time{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.reach.Timeout)
	defer cancel()
	s, err := extra.Of(r.db).BriefSnapshot(ctx)
	if err != nil {
		return time.Time{}, err
	}
	return s.Time(), nil
}

// once makes a backup with everything that was acknowledged before.
func (r *backupRun) once(ctx context.Context) error {
	err := r.catchUp(ctx)
	if err == nil {
		err = r.dropOld(ctx)
	}
	if ctx.Err() != nil {
		return errBackupInterrupted
	}
	report, unread := r.report()
	switch {
	case unread != nil:
		return cmp.Or(err, unread)
	case err != nil:
		return fmt.Errorf("%w\nNote: %s has %v", errors.Join(err, errors.Join(report.Damaged...)), r.into, report.Times)
	}
	return r.print(report)
}

// catchUp returns when the shards of the node are saved up to the present.
func (r *backupRun) catchUp(ctx context.Context) error {
	const unanswered = "the files are saved, but the backup may lack the last writes, because the cluster does not answer: %w"
	if err := r.update(ctx); err != nil {
		return err
	}
	begun, err := r.timestamp(ctx)
	if err != nil {
		return fmt.Errorf(unanswered, err)
	}
	for waited := time.Duration(0); wait.Sleep(ctx, backup.SettleTime+writeTime); waited += backup.SettleTime {
		// A journal shows only by later entries that the first timestamp is chosen, and that the
		// transactions under way have ended.
		if _, err := r.timestamp(ctx); err != nil {
			return fmt.Errorf(unanswered, err)
		}
		wait.Sleep(ctx, writeTime)
		if err := r.update(ctx); err != nil {
			return err
		}
		report, err := r.Report()
		if err != nil || !report.Saved.Before(begun) {
			return err
		}
		if report.CutOff != nil {
			return errCutOff
		}
		if waited >= r.reach.Timeout {
			return fmt.Errorf("the backup lacks the last writes of node %s\nHint: is the node running, and is this its data-dir? See `anode status --admin`", r.node.Name)
		}
	}
	return errBackupInterrupted
}

// update adds what is new. It makes room on a full disk: twice, because the log that then fits can
// make a later checkpoint usable.
func (r *backupRun) update(ctx context.Context) error {
	err := r.Update(ctx)
	for try := 0; try < 2 && isFull(err) && r.keep > 0; try++ {
		err = errors.Join(r.dropOld(ctx), r.Update(ctx))
	}
	return err
}

// writeTime is how long a node usually needs at most to write an entry to its disk.
const writeTime = 100 * time.Millisecond

var errCutOff = errors.New("the last writes cannot be restored, because a checkpoint in the backup is damaged")

var errBackupInterrupted = errors.New("interrupted; the backup may lack the last writes")

// dropOld removes what is older than --keep.
func (r *backupRun) dropOld(ctx context.Context) error {
	if r.keep <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.reach.Timeout)
	defer cancel()
	var shards time.Time
	if r.connect(ctx) == nil {
		if now, err := r.db.Now(ctx); err == nil { // the next timestamp reports a cluster that does not answer
			shards = now
		}
	}
	held, err := r.Drop(r.clock.now(time.Now().Round(0), shards, time.Since(r.began), r.cmd.ErrOrStderr()).Add(-r.keep))
	if held && !r.held {
		fmt.Fprintf(r.cmd.ErrOrStderr(), "warning: --keep spares older files, because %s has no later time with all shards\n"+
			"Hint: check the backups of the other nodes\n", r.into)
	}
	r.held = held
	return err
}

// report finds out what can be restored, and tells the node.
func (r *backupRun) report() (*backup.Report, error) {
	var last time.Time
	report, err := r.Report()
	if err == nil && len(report.Absent) == 0 {
		last = report.Times.Last().To
	}
	r.tellNode(last)
	return report, err
}

// tellNode gives the node the last time that can be restored, or the zero time, for its metric.
func (r *backupRun) tellNode(last time.Time) {
	if !last.IsZero() && last.Equal(r.told) {
		return
	}
	if bootstrap, _ := backup.Bootstrap(r.node); bootstrap == 0 { // an emptied data directory has to stay so
		return
	}
	directory, err := filepath.Abs(r.into)
	if err == nil {
		err = backupage.Write(r.node.DataDir, r.mode, directory, last)
	}
	if err != nil && !r.untold {
		fmt.Fprintf(r.cmd.ErrOrStderr(), "warning: the node cannot report the age of this backup, or keep deleted data for it: %v\n"+
			"Hint: run the backup as the user of the node\n", err)
	}
	r.told, r.untold = last, err != nil
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// explainBackup adds to an error what the user can do about it.
func explainBackup(err error) error {
	switch {
	case isFull(err):
		return fmt.Errorf("%w\nHint: make room, or delete old parts with a shorter --keep, which spares the last checkpoint and its log; what is saved stays usable", err)
	case errors.Is(err, errCutOff):
		return fmt.Errorf("%w\nHint: start a backup into a new directory; if that fails too, back up another node of the shard", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w\nHint: run the command as the user of the node, who must be allowed to write to the backup, "+
			"as after: mkdir -p DIR && chown -R anode: DIR", err)
	}
	return err
}
