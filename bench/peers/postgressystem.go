package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/anodekv/anode/bench/launch"
)

// nobody is the user and the group of the servers if this program runs as root, which PostgreSQL
// refuses.
const nobody = 65534

// postgresSettings let a commit wait for the disks of the primary and of the faster standby. The
// others are in PostgreSQL's favour: all data stays in its memory, no checkpoint falls into a run,
// and each statement is planned once, for the index.
var postgresSettings = []string{
	"--synchronous_commit=on", "--synchronous_standby_names=ANY 1 (*)", "--wal_keep_size=1GB",
	"--shared_buffers=256MB", "--checkpoint_timeout=1h", "--max_wal_size=8GB", "--hot_standby=off",
	"--plan_cache_mode=force_generic_plan", "--enable_seqscan=off", "--enable_bitmapscan=off", "--jit=off",
	"--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--wal_retrieve_retry_interval=100ms",
}

// postgresSystem is a primary and two standbys of PostgreSQL.
type postgresSystem struct {
	launch.Group
	parent  string // where the system creates its directory
	primary string // how to connect
	client  *postgresClient
}

func (s *postgresSystem) Name() string { return "postgres" }

func (s *postgresSystem) Start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.startNodes(ctx); err != nil {
		return err
	}
	if err := await(ctx, "PostgreSQL", s.Processes[0], s.prepare); err != nil {
		return err
	}
	s.client, err = dialPostgres(ctx, s.primary)
	return err
}

// postgresPrograms returns the directory of the server's programs. Debian keeps them out of PATH.
func postgresPrograms() (string, error) {
	program, err := exec.LookPath("postgres")
	if err == nil {
		return filepath.Dir(program), nil
	}
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); len(found) > 0 {
		return filepath.Dir(found[len(found)-1]), nil
	}
	return "", fmt.Errorf("install PostgreSQL, on Debian the package postgresql: %w", err)
}

// unprivileged returns a command line that runs another one without root.
func unprivileged(command ...string) []string {
	if os.Geteuid() != 0 {
		return command
	}
	id := strconv.Itoa(nobody)
	return append([]string{"setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "QUIT"}, command...)
}

// initialize creates the data directories. The standbys begin with copies of the primary's.
func (s *postgresSystem) initialize(ctx context.Context, programs, password string) error {
	if err := s.MakeDir(s.parent, "postgres-peers-"); err != nil {
		return err
	}
	file := filepath.Join(s.Dir, "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		return err
	}
	if os.Geteuid() == 0 {
		if err := errors.Join(os.Chown(file, nobody, nobody), os.Chown(s.Dir, nobody, nobody)); err != nil {
			return err
		}
	}
	steps := [][]string{{filepath.Join(programs, "initdb"), "--no-sync", "--no-locale", "--username=postgres", "--auth=scram-sha-256", "--pwfile", file, s.DataDir(0)}}
	for i := 1; i < nodes; i++ {
		steps = append(steps, []string{"cp", "-a", s.DataDir(0), s.DataDir(i)}, []string{"touch", filepath.Join(s.DataDir(i), "standby.signal")})
	}
	for _, step := range steps {
		args := unprivileged(step...)
		if err := launch.Run("create a database in "+s.Dir+", without root", exec.CommandContext(ctx, args[0], args[1:]...)); err != nil {
			return err
		}
	}
	return nil
}

func (s *postgresSystem) startNodes(ctx context.Context) error {
	programs, err := postgresPrograms()
	if err != nil {
		return err
	}
	password := rand.Text()
	if err := s.initialize(ctx, programs, password); err != nil {
		return err
	}
	addrs, err := freeAddrs(nodes)
	if err != nil {
		return err
	}
	for i, addr := range addrs {
		host, port, _ := strings.Cut(addr, ":")
		if i == 0 {
			s.primary = fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres password=%s sslmode=disable", host, port, password)
		} else if err := os.WriteFile(filepath.Join(s.DataDir(i), "postgresql.auto.conf"), fmt.Appendf(nil, "primary_conninfo = '%s'\n", s.primary), 0o600); err != nil {
			return err
		}
		args := append(unprivileged(filepath.Join(programs, "postgres"), "-D", s.DataDir(i), "-p", port), postgresSettings...)
		if err := s.Spawn("postgres at port "+port, args[0], args[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// prepare creates the table. It fails until both standbys can acknowledge commits.
func (s *postgresSystem) prepare(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, s.primary)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	var n int
	if err := conn.QueryRow(ctx, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'").Scan(&n); err != nil {
		return err
	}
	if n < nodes-1 {
		return fmt.Errorf("%d standbys follow the primary", n)
	}
	// With room in each page, an update need not change the index.
	_, err = conn.Exec(ctx, "CREATE TABLE kv (k text PRIMARY KEY, v bytea) WITH (fillfactor = 70)")
	return err
}

func (s *postgresSystem) Client(context.Context) (client, error) { return client{Store: s.client}, nil }

func (s *postgresSystem) Stop() {
	for _, p := range s.Processes {
		_ = p.Signal(syscall.SIGQUIT) // without a checkpoint
	}
	s.Remove()
	if s.client != nil {
		s.client.close()
	}
}
