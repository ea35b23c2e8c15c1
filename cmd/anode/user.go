package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/cmd/anode/internal/useradmin"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
)

func userCommand() *cobra.Command {
	cmd := parentCommand("user", "Give programs credentials and permissions", `Give each program a credential of its own, with permissions for key prefixes.

The commands need the client key, which belongs to the user "default", or the
credential of an admin. All nodes must have "encryption: on" or "required".`)
	cmd.AddCommand(userAddCommand(), userSetCommand(), userRotateCommand(), userRevokeCommand(), userListCommand(), userSyncCommand())
	for _, c := range cmd.Commands() {
		clientFlags(c, "time limit of each step")
	}
	return cmd
}

const (
	permissionsHelp = `

A prefix covers all keys that begin with it, and has no wildcards. Repeat a flag
for each prefix. Write includes read. The empty prefix covers all keys, as dump
and restore need. An admin may also manage users and nodes.`
	outHelp = `

The credential is written to a new file that only you can read. Programs use it
as their key file. Until all shards have it, its name ends in ".pending".`
	userExitCodes = `

Exit codes:
  0  all shards have the change
  1  failure
  3  some shards may have the change: run the command again`
)

func userAddCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Create a user and its credential",
		Long:  "Create a user and its credential." + outHelp + permissionsHelp + userExitCodes,
		Example: `  anode user add billing --write bill/ --read price/ --out billing.key
  anode user add alice --admin`,
		SuggestFor: []string{"create", "new"},
		Args:       userArgument,
	}
	granted := permissionFlags(cmd)
	outFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkPermissions(granted); err != nil {
			return err
		}
		return issueCredential(cmd, args[0], func(u *useradmin.User, c *login.Credential) (perm.Record, error) { return u.Add(c, *granted) })
	}
	return cmd
}

func userRotateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate NAME",
		Short: "Give a user one more credential",
		Long: `Give a user a new credential with the same permissions. The old credentials
work until 'anode user revoke NAME --old'.` + outHelp + userExitCodes,
		Example: `  anode user rotate billing --out new.key`,
		Args:    userArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			return issueCredential(cmd, args[0], (*useradmin.User).Rotate)
		},
	}
	outFlag(cmd)
	return cmd
}

func userSetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "set NAME",
		Short:      "Replace the permissions of a user",
		Long:       "Replace all permissions of a user by the flags. Running programs follow." + permissionsHelp + userExitCodes,
		Example:    `  anode user set billing --write bill/ --write tax/ --read price/`,
		SuggestFor: []string{"grant", "update"},
		Args:       userArgument,
	}
	granted := permissionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkPermissions(granted); err != nil {
			return err
		}
		return withUsers(cmd, func(l *userLink) error {
			if l.unread != nil {
				return l.needsAll()
			}
			u := useradmin.Find(l.table, args[0])
			changed, err := u.SetAll(l, *granted)
			if err != nil {
				return err
			}
			return printCredentials(cmd, changed, "user %s: %s (before: %s)\n", u.Name, useradmin.Words(granted), useradmin.Words(&u.Valid()[len(u.Valid())-1].Permissions))
		})
	}
	return cmd
}

func userRevokeCommand() *cobra.Command {
	var old bool
	var id string
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke credentials of a user for good",
		Long: `Revoke all credentials of a user, or some of them. This cannot be undone, but
'anode user add' can use the name again.

When the command has succeeded, shards deny all requests with the credentials,
and end their watches. Redis servers close their connections within 2 seconds.
If a shard does not answer, the credentials are revoked at the other shards.` + userExitCodes,
		Example: `  anode user revoke billing
  anode user revoke billing --old`,
		SuggestFor: []string{"delete", "del", "remove", "rm", "drop"},
		Args:       userArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			plan := (*useradmin.User).Revoke
			if old {
				plan = (*useradmin.User).RevokeOld
			} else if cmd.Flags().Changed("id") {
				chosen, err := useradmin.ParseID(id)
				if err != nil {
					return fmt.Errorf("--id: %w", err)
				}
				plan = func(u *useradmin.User) ([]perm.Record, error) { return u.RevokeID(chosen) }
			}
			return withUsers(cmd, func(l *userLink) error {
				u := useradmin.Find(l.table, args[0])
				revoked, err := plan(u)
				if err != nil {
					return errors.Join(err, l.unread)
				}
				if old || cmd.Flags().Changed("id") || l.unread != nil {
					err = l.Write(revoked...)
				} else {
					revoked, err = u.RevokeAll(l)
				}
				if err != nil {
					return err
				} else if l.unread != nil { // the user may have more credentials there
					return errPartial{l.unread}
				}
				return printCredentials(cmd, revoked, "user %s: %d %s revoked, %d still valid\n",
					u.Name, len(revoked), overview.Plural(len(revoked), "credential", "credentials"), max(len(u.Valid())-len(revoked), 0))
			})
		},
	}
	cmd.Flags().BoolVar(&old, "old", false, "spare the newest credential")
	cmd.Flags().StringVar(&id, "id", "", "revoke only the credential with this `ID`")
	cmd.MarkFlagsMutuallyExclusive("old", "id")
	return cmd
}

func userListCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show users, their credentials and their permissions",
		Long: `Show the users, the IDs of their credentials, and their permissions.

With -o json, print all records for 'anode user sync', also the revoked ones.
That output holds secrets: they allow no login, but their holder can pose as the
cluster. If standard output is a file, the command makes it private first.

Exit codes:
  0  success
  1  failure, or the list lacks the records of some shards`,
		Example: `  anode user list
  anode user list -o json > users.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withUsers(cmd, func(l *userLink) error {
				if outputOf(cmd) != "json" {
					_, err := fmt.Println(strings.Join(overview.Align(useradmin.Rows(l.table, all)), "\n"))
					return errors.Join(err, l.unread)
				}
				if err := makePrivate(os.Stdout); err != nil {
					return fmt.Errorf("other users could read the secrets in the list: %w", err)
				}
				printWarnings([]string{"the list holds secrets, with which one can pose as the cluster: keep it like a key file"})
				return errors.Join(useradmin.WriteList(os.Stdout, l.table), l.unread)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "show revoked credentials, too")
	return cmd
}

func userSyncCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "sync [FILE]",
		Short: "Give all shards the same users, or the users of a file",
		Long: `Give each shard the user records that other shards have, and the records in a
file from 'anode user list -o json'. The file "-" is standard input.

After a restore, a file adds the users that the dump or backup lacks, and later
revocations. Nothing is removed, an older record replaces no
newer one, and a revoked credential stays revoked.` + userExitCodes,
		Example: `  anode user sync users.json
  anode user sync`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeFirst(cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var file []perm.Record
			if len(args) > 0 {
				if file, err = readUserList(args[0]); err != nil {
					return err
				}
			}
			return withUsers(cmd, func(l *userLink) error {
				lacking, err := useradmin.Lacking(l.table, file)
				if err != nil {
					return fmt.Errorf("%s: %w", args[0], err)
				}
				if err := l.Write(lacking...); err != nil {
					return err
				}
				now := l.table.Merge(lacking...)
				return printResult(cmd, map[string]int{"valid": now.Valid(), "revoked": now.Len() - now.Valid(), "changed": len(lacking)},
					"all shards have the same credentials: %d valid, %d revoked; %d taken from a file\n", now.Valid(), now.Len()-now.Valid(), len(lacking))
			})
		},
	}
}

func readUserList(name string) ([]perm.Record, error) {
	var in io.Reader = os.Stdin
	if name != "-" {
		path, err := pathArgument(name)
		if err != nil {
			return nil, err
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	all, err := useradmin.ReadList(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	} else if len(all) == 0 {
		printWarnings([]string{name + " has no users: the cluster had none, or the command that wrote it has failed"})
	}
	return all, nil
}

// printCredentials prints a line of JSON for each record, without its keys, or else a text.
func printCredentials(cmd *cobra.Command, records []perm.Record, format string, args ...any) (err error) {
	if outputOf(cmd) != "json" {
		return printResult(cmd, nil, format, args...)
	}
	for i := range records {
		err = errors.Join(err, printJSON(useradmin.LineOf(&records[i])))
	}
	return err
}

func userArgument(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		err := fmt.Errorf("expected the name of one user, and got %d", len(args))
		if cmd.Flags().Changed("read") || cmd.Flags().Changed("write") {
			err = fmt.Errorf("%w\nHint: each --read and --write takes the next word as its prefix: repeat the flag for each prefix", err)
		}
		return err
	}
	if args[0] == perm.DefaultUser {
		return errors.New(`the user "default" is the holder of the client key, and may do everything: only a change of the key file changes it`)
	}
	return perm.CheckName(args[0])
}

// prefixList is the value of a flag that adds one prefix with each use. Prefixes are taken as they
// are written.
type prefixList []string

func (l *prefixList) Type() string { return "prefix" }

func (l *prefixList) String() string { return strings.Join(*l, " ") }

func (l *prefixList) Set(text string) error {
	if strings.HasPrefix(text, "--") { // the prefix was forgotten, or a variable of the shell is not set
		return errors.New("this looks like a flag: write a prefix before it")
	}
	if !slices.Contains(*l, text) {
		*l = append(*l, text)
	}
	return nil
}

func permissionFlags(cmd *cobra.Command) *perm.Permissions {
	granted := new(perm.Permissions)
	cmd.Flags().Var((*prefixList)(&granted.Read), "read", "allow to read the keys with this prefix")
	cmd.Flags().Var((*prefixList)(&granted.Write), "write", "allow to read and write the keys with this prefix")
	cmd.Flags().BoolVar(&granted.Admin, "admin", false, "allow everything")
	return granted
}

// checkPermissions refuses permissions that cannot be meant, and warns of prefixes that may not be.
func checkPermissions(r *perm.Permissions) error {
	prefixes := slices.Concat(r.Read, r.Write)
	switch {
	case r.Admin && len(prefixes) > 0:
		return errors.New("--admin includes all keys: leave out --admin, or --read and --write")
	case !r.Admin && len(prefixes) == 0:
		return errors.New("the user would have no rights: add --read PREFIX, --write PREFIX or --admin\nHint: 'anode user revoke' takes all rights away, and cannot be undone")
	}
	for _, p := range prefixes {
		switch {
		case p == "":
			printWarnings([]string{"the empty prefix covers all keys"})
		case strings.HasSuffix(p, "*"), strings.ContainsAny(p, ", "):
			printWarnings([]string{fmt.Sprintf("%q is one prefix, as it is written: there are no wildcards, and each prefix needs a flag of its own", p)})
		}
	}
	return r.Check()
}

func outFlag(cmd *cobra.Command) {
	fileFlag(cmd, "out", "", "new `file` for the credential; the default is NAME.key")
}
