package redis

import (
	"context"
	"crypto/sha1"
	"strings"

	"github.com/anodekv/anode/redis/internal/script"
)

// fewScripts is the number of cached scripts up to which a server shares those of EVAL. A program
// with more writes its data into them, and would pay a commit for each.
const fewScripts = 256

// loadScript compiles a script, and shares it with the other servers. If that fails, they answer
// NOSCRIPT. It is no error here, because workers load their scripts to drain a full shard.
func (s *server) loadScript(source []byte, byEval bool) (*script.Script, error) {
	loaded, err := s.scripts.Load(source)
	if err != nil || byEval && (loaded.Evaluated.Swap(true) || s.scripts.Len() > fewScripts || !s.fleet.HasPeers()) {
		return loaded, err
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.fleet.Grace)
	defer cancel()
	if err := s.fleet.StoreScript(ctx, loaded.SHA, source); err != nil {
		s.Log.Warn("a script is loaded only at this Redis server", "sha1", loaded.SHA, "error", err)
	}
	return loaded, nil
}

// findScript returns a script that any server has loaded. After a failure it returns nil, too,
// because the client then sends the source.
func (s *server) findScript(sha []byte) *script.Script {
	found := s.scripts.Find(sha)
	if found != nil || len(sha) != 2*sha1.Size {
		return found
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.fleet.Grace)
	defer cancel()
	if source, err := s.fleet.Script(ctx, strings.ToLower(string(sha))); err == nil {
		found, _ = s.scripts.Load(source)
	}
	return found
}

// flushScripts is SCRIPT FLUSH.
func (c *conn) flushScripts() {
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	if err := c.s.fleet.DeleteScripts(ctx); err != nil {
		c.w.Error(errorReply(err))
		return
	}
	c.s.scripts.Flush()
	if _, err := c.s.askOthers("flush-scripts"); err != nil {
		c.s.Log.Warn("other Redis servers may keep their scripts after SCRIPT FLUSH", "error", err)
	}
	c.w.OK()
}
