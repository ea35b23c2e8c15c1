package redis

import "strings"

// missingCommands has the commands of Redis that anode does not have, with what to tell the client.
var missingCommands = func() map[string]string {
	byName := map[string]string{}
	for _, group := range []struct{ reason, names string }{
		{"anode has no HyperLogLogs", "pfadd pfcount pfmerge pfdebug pfselftest"},
		{"anode has no geospatial commands", "geoadd geodist geohash geopos geosearch geosearchstore " +
			"georadius georadius_ro georadiusbymember georadiusbymember_ro"},
		{"anode has no functions: use EVAL", "fcall fcall_ro"},
		{noModules, "module"},
		{"anode would have to rewrite every key: use MOVE for single keys", "swapdb"},
		{"anode does not have the format of DUMP: " + moveData, "dump restore migrate"},
		{"anode has no files or replicas of Redis: " + moveData, "sync psync replconf"},
		{"anode saves its data by itself, and has backups of its own", "save bgsave bgrewriteaof lastsave"},
		{"anode replicates and shards by itself: connect without cluster mode or Sentinel",
			"cluster asking readonly readwrite sentinel replicaof slaveof failover"},
	} {
		for name := range strings.FieldsSeq(group.names) {
			byName[name] = group.reason
		}
	}
	return byName
}()

const (
	noModules = "anode has no modules"
	moveData  = "move data in or out with examples/python/copy_data.py, see docs/redis.md"
)

// whyMissing returns what to add to the error about an unknown command, or "". The beginning of the
// error stays that of Redis, because libraries detect features by it.
func whyMissing(name []byte) string {
	reason := missingCommands[lower(name[:min(len(name), maxHeader)])]
	if reason == "" && strings.Contains(string(name), ".") { // like JSON.GET
		reason = noModules
	}
	if reason == "" {
		return ""
	}
	return "(" + reason + ")"
}
