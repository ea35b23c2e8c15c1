package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
	"github.com/anodekv/anode/redis/internal/script"
)

// scriptHeapBytes is by how much the heap may grow while a script runs.
const scriptHeapBytes = 256 << 20

// scriptKeys finds the keys among the arguments of EVAL and its variants.
var scriptKeys = command.Command{Positions: command.Positions{Counted: 2}}

// evaluation is what a call of EVAL runs. The script is looked up when the command arrives, so that
// all attempts of its transaction run the same.
type evaluation struct {
	script  *script.Script
	refusal string // the reply if script is nil
	keys    int
	// Each attempt begins in db. SELECT changes selected for the rest of the attempt.
	db, selected encoding.DB
	readOnly     bool
	firstWrite   string // the name of that command in the last attempt, or ""
	// stopped is set when the script has exceeded a limit. It is not retried when its batch is
	// halved, so the other commands of the batch still have time.
	stopped error
	trace   scriptTrace
	guesses *command.Guesses // of the present attempt, or nil
}

// prepareScript looks up the script of a call that has one. After MULTI it refuses one that exceeds
// a limit, so that the other commands do not run without it.
func (c *conn) prepareScript(cl *call) (refusal string) {
	var err error
	switch {
	case cl.has(runsScript):
		cl.eval, err = c.s.newEvaluation(cl.own.name, cl.args)
		cl.eval.db = cl.db
		cl.eval.trace.shared = &c.measure.scriptBytes
	case c.multi != nil && cl.own.name == "script" && len(cl.args) == 3 && lower(cl.args[1]) == "load":
		// The command itself runs after the commit, too late for an EVALSHA that follows it.
		_, err = c.s.scripts.Load(cl.args[2])
	}
	if c.multi != nil && errors.Is(err, script.ErrLimit) {
		return err.Error()
	}
	return ""
}

// newEvaluation also returns the error of the compiler, which is then the refusal.
func (s *server) newEvaluation(name string, args [][]byte) (_ *evaluation, err error) {
	keys, ok := command.ParseInt(args[2])
	e := &evaluation{keys: int(keys)}
	switch {
	case !ok:
		e.refusal = notInteger
	case keys < 0:
		e.refusal = "ERR Number of keys can't be negative"
	case keys > int64(len(args)-3):
		e.refusal = "ERR Number of keys can't be greater than number of args"
	case strings.HasPrefix(name, "evalsha"):
		e.script, e.refusal = s.findScript(args[1]), "NOSCRIPT No matching script. Please use EVAL."
	default:
		if e.script, err = s.loadScript(args[1], true); err != nil {
			e.refusal = err.Error()
		}
	}
	e.readOnly = e.script == nil || e.script.ReadOnly || strings.HasSuffix(name, "_ro")
	return e, err
}

// evaluate runs a script inside a transaction.
func (s *server) evaluate(ctx context.Context, tx *client.Txn, u *acl.User, e *evaluation, args [][]byte, keys []string, w *resp.Writer) error {
	switch {
	case e.script == nil:
		w.Error(e.refusal)
		return nil
	case e.stopped != nil:
		return e.stopped
	}
	e.trace.clear()
	memory := s.budget.Account()
	defer memory.Release()
	if err := memory.Set(scriptBytes); err != nil {
		return err
	}
	log := s.Log
	if u != nil {
		log = log.With("user", u.Name())
	}
	e.selected, e.firstWrite = e.db, ""
	e.guesses.BeginScript(s.db, e.script.SHA, keys)
	if err := e.guesses.Preload(ctx, s.db, keys); err != nil {
		return err
	}
	verify := func() error { return e.guesses.Verify(ctx) } // a wrong guess can make a script loop
	err := e.script.Run(ctx, script.Call{
		Keys: args[3 : 3+e.keys], Args: args[3+e.keys:], Log: log, Check: verify,
		Limits: script.Limits{Time: s.ScriptTimeout, HeapBytes: uint64(min(scriptHeapBytes, s.budget.Limit()/2))},
		Command: func(args [][]byte, w *resp.Writer) error {
			return s.guard(func() error { return s.runForScript(ctx, tx, u, e, args, w) })
		},
	}, w)
	if errors.Is(err, script.ErrLimit) {
		if wrong := verify(); wrong != nil {
			return wrong
		}
		e.stopped = err
		log.Warn("a script has exceeded a limit and has no effect", "sha1", e.script.SHA, "key", firstKey(keys), "error", err)
	}
	return err
}

// warnOfScripts logs a failure of scripts that will probably recur, at most once a second. Some
// libraries hide the errors of their scripts.
func (s *server) warnOfScripts(requests []*request, err error) {
	if isTemporary(err) || mayHaveCommitted(err) || errors.Is(err, errWatched) || errors.Is(err, script.ErrLimit) {
		return
	}
	if scripts, now := runnableScripts(requests), time.Now().Unix(); len(scripts) > 0 && s.warnedAt.Swap(now) != now {
		s.Log.Warn("a script has failed and has no effect", "sha1", scripts[0].script.SHA, "key", firstKey(requests[0].appendKeys(nil)), "error", err)
	}
}

// firstKey returns the name of the first of some stored keys, for the log.
func firstKey(keys []string) string {
	name, _ := encoding.Name(cmp.Or(keys...))
	return audit.Text(name)
}

// runForScript runs a command of redis.call.
func (s *server) runForScript(ctx context.Context, tx *client.Txn, u *acl.User, e *evaluation, args [][]byte, w *resp.Writer) (err error) {
	cl, entry := newCall(args)
	cl.db = e.selected
	switch {
	case entry.Name == "":
		unknown := fmt.Sprintf("Unknown Redis command called from script: '%.128s'", args[0])
		if why := whyMissing(args[0]); why != "" {
			return command.LimitError(unknown + " " + why)
		}
		w.Error("ERR " + unknown)
	case !entry.Accepts(len(args)):
		w.Error("ERR Wrong number of args calling Redis command from script")
	case entry.Streams && entry.Blocks(args):
		w.Error("ERR " + string(args[0]) + " command is not allowed with BLOCK option from scripts")
	case entry.Blocks(args) || cl.own != nil && !cl.has(inScripts):
		w.Error("ERR This Redis command is not allowed from script")
	case e.readOnly && cl.flags()&command.Write != 0:
		w.Error("ERR Write commands are not allowed from read-only scripts.")
	case cl.refused(u, w):
	default:
		if e.firstWrite == "" && cl.flags()&command.Write != 0 {
			e.firstWrite = entry.Name
		}
		began := s.clock()
		err = s.runAllowed(ctx, tx, u, e, &cl, w)
		e.trace.called(&s.stats, &cl, w.Buf, s.clock()-began)
		return err
	}
	e.trace.rejected(&s.stats, &cl, w.Buf)
	return nil
}

// runAllowed runs a command that a script may call.
func (s *server) runAllowed(ctx context.Context, tx *client.Txn, u *acl.User, e *evaluation, cl *call, w *resp.Writer) (err error) {
	switch args := cl.args; {
	case cl.data != nil:
		trackScript(ctx, cl)
		err = s.store.RunInScript(ctx, tx, e.guesses, u, cl.db, cl.data, args, w)
	case cl.usesData():
		err = s.publish(ctx, tx, u, args, w)
	default:
		c := conn{s: s, w: *w}
		c.user.Store(u)
		c.selected.Store(uint32(e.selected))
		cl.own.run(&c, args)
		*w, e.selected = c.w, c.database()
	}
	return err
}

func (c *conn) script(args [][]byte) {
	switch sub := lower(args[1]); {
	case sub == "load" && len(args) == 3:
		if s, err := c.s.loadScript(args[2], false); err != nil {
			c.w.Error(err.Error())
		} else {
			c.w.BulkString(s.SHA)
		}
	case sub == "exists" && len(args) > 2:
		c.w.Array(len(args) - 2)
		for _, sha := range args[2:] {
			c.w.Bit(c.s.findScript(sha) != nil)
		}
	case sub == "flush" && (len(args) == 2 || len(args) == 3 && (lower(args[2]) == "sync" || lower(args[2]) == "async")):
		c.flushScripts()
	case sub == "kill" && len(args) == 2:
		c.w.Error("NOTBUSY scripts do not block this server, and are stopped after " + c.s.ScriptTimeout.String())
	default:
		c.unknownSubcommand(args)
	}
}
