package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/cmd/anode/internal/useradmin"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// userLink has read the user records of a cluster, and writes some.
type userLink struct {
	ctx     context.Context
	db      *client.Client
	timeout time.Duration
	own     wire.CredentialID // of the command's key
	table   perm.Table
	// unread names the shards whose records the table lacks. It is nil if all have answered.
	unread error
}

// withUsers calls fn if at least one shard has given its records, and none has refused.
func withUsers(cmd *cobra.Command, fn func(*userLink) error) error {
	ctx, stop := untilSignal(cmd)
	defer stop()
	c, err := loadClient(cmd)
	if err != nil {
		return err
	}
	if c.Key == nil {
		return errors.New("users need a cluster with keys and encryption\nHint: set --key-file to a file with the client key, or with the credential of an admin")
	}
	db, err := openClient(ctx, &c)
	if err != nil {
		return err
	}
	defer db.Close()
	l := &userLink{ctx: ctx, db: db, timeout: c.Timeout, own: login.IDOf(c.Keys.Client)}
	reading, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if l.table, err = users.Read(reading, db); err != nil {
		l.unread = explainUsers(err)
		if some, ok := errors.AsType[*users.ShardsError](err); !ok || some.Reached == 0 || refusesUsers(err) {
			return l.unread
		}
	}
	return fn(l)
}

// needsAll is the error of a command that cannot do without the records of some shards.
func (l *userLink) needsAll() error {
	return fmt.Errorf("nothing was changed, because the command needs all shards: %w", l.unread)
}

// refusesUsers reports whether an error would not go away if the command were retried.
func refusesUsers(err error) bool {
	return errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrUnsupported) || errors.Is(err, users.ErrOff)
}

func explainUsers(err error) error {
	hint := "'anode status' says why shards do not serve"
	switch {
	case errors.Is(err, client.ErrDenied):
		hint = "set --key-file to a file with the client key, or with the credential of an admin"
	case errors.Is(err, users.ErrOff), errors.Is(err, client.ErrUnsupported):
		hint = "all nodes need encryption: on or required; see docs/access.md"
	}
	return fmt.Errorf("%w\nHint: %s", err, hint)
}

// errPartial is wrapped by the error of a change that some shards may have.
type errPartial struct{ error }

// Read returns the records of all shards, after the command has written its own.
func (l *userLink) Read() (perm.Table, error) {
	ctx, cancel := context.WithTimeout(l.ctx, l.timeout)
	defer cancel()
	table, err := users.Read(ctx, l.db)
	if err != nil {
		return table, errPartial{fmt.Errorf("the change is made, but may clash with that of another command: %w\nHint: repeat the command when all shards serve", err)}
	}
	return table, nil
}

// Write gives all shards the records, and those that they lack.
func (l *userLink) Write(records ...perm.Record) error {
	for i := range records {
		// Shards that have the record already would deny the rest of the command.
		if r := &records[i]; r.ID == l.own && !r.IsAdmin() {
			return fmt.Errorf("this command runs with credential %v of user %q, and would lose its rights half way\nHint: set --key-file to another one", r.ID, r.Name)
		}
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.timeout)
	defer cancel()
	switch err := users.Write(ctx, l.db, records...); {
	case err == nil:
		return nil
	case errors.As(err, new(*users.ShardsError)):
		return errPartial{fmt.Errorf("%w\nHint: some shards may have the change; repeat the command when all shards serve", err)}
	default:
		return explainUsers(err)
	}
}

// issueCredential makes a new credential, whose record comes from plan.
func issueCredential(cmd *cobra.Command, name string, plan func(*useradmin.User, *login.Credential) (perm.Record, error)) (err error) {
	path := name + ".key"
	if out := cmd.Flag("out"); out.Value.String() == "-" {
		return errors.New("--out needs a file, so that the credential survives an interruption")
	} else if out.Changed {
		if path, err = pathArgument(out.Value.String()); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	file, taken := useradmin.NewCredentialFile(path)
	if taken != nil {
		return taken
	}
	return withUsers(cmd, func(l *userLink) error {
		if l.unread != nil {
			return l.needsAll()
		}
		u := useradmin.Find(l.table, name)
		r, err := plan(u, &file.Credential)
		if errors.Is(err, useradmin.ErrPending) {
			return fmt.Errorf("%s: %w", file.Pending(), err)
		} else if err != nil {
			return err
		}
		if err := file.Begin(); err != nil {
			return err
		}
		if err := u.Issue(l, r); errors.As(err, new(errPartial)) {
			return fmt.Errorf("%w; it goes on with the credential in %s", err, file.Pending())
		} else if errors.Is(err, useradmin.ErrOvertaken) {
			return errors.Join(err, os.Remove(file.Pending()))
		} else if err != nil {
			file.Abandon()
			return err
		}
		if err := file.Finish(); err != nil {
			return err
		}
		line := useradmin.LineOf(&r)
		line.File = path
		return printResult(cmd, line, "user %s: %s; credential %v is in %s\n", name, useradmin.Words(&r.Permissions), r.ID, path)
	})
}
