package main

import "slices"

// redisRows are templates that both systems get, on each size of some data.
var redisRows = []struct {
	data      sizes
	callers   int
	templates []string
}{
	{texts, featureCallers, []string{
		"GET $key", "SET $key $value", "16*GET,$any,&", "16*SET,$any,$value,&", "MGET 10*$any", "MSET 10*$any,$value",
		"GETSET $key $value", "GETDEL $key ; SETNX $key $value", "SET $tmp $value ; APPEND $tmp $value", "STRLEN $key",
		"GETRANGE $key 10 19", "SETRANGE $key 20 $serial", "GETBIT $key 400", "SETBIT $key 400 1 ; SETBIT $key 400 0",
		"BITCOUNT $key", "BITOP XOR $tmp $key $next", "COPY $key $tmp REPLACE", "RENAME $key $tmp ; RENAMENX $tmp $key",
		"EXISTS $key", "PUBLISH $tmp $value",
	}},
	{texts.small(), featureCallers, []string{
		"MGET 1000*$any", "SUBSTR $key 10 19", "LCS $key $next", "BITPOS $key 1", "BITFIELD $key INCRBY u4 404 1",
		"BITFIELD_RO $key GET u4 404", "MSETNX $tmp $value ; DEL $tmp", "UNLINK $key ; SET $key $value", "TOUCH $key", "TYPE $key",
		"OBJECT ENCODING $key", "MOVE $key 1 ; SELECT 1 & MOVE $key 0 & SELECT 0",
		"SCAN 0 COUNT 100", "KEYS $pattern", "RANDOMKEY", "DBSIZE",
		"WATCH $key ; GET $key ; MULTI & SET $key $value & EXEC", "WATCH $key ; UNWATCH",
		"EVAL $swap 1 $key $value", "EVALSHA $swapSHA 1 $key $value", "EVAL_RO $read 1 $key", "EVALSHA_RO $readSHA 1 $key",
		"SPUBLISH $tmp $value", "SUBSCRIBE $tmp ; UNSUBSCRIBE $tmp", "SSUBSCRIBE $tmp ; SUNSUBSCRIBE $tmp",
		"PSUBSCRIBE $pattern ; PUNSUBSCRIBE $pattern", "PING",
	}},
	{texts.small(), 1, []string{
		"GET $key", "SET $key $value", "MSET 1000*$any,$value", "SELECT 2 & MSET 100*$new,$value ; FLUSHDB",
		"MULTI & DEL $tmp & 1000*APPEND,$tmp,$value,& EXEC",
	}},
	{numbers, featureCallers, []string{
		"INCR $key", "INCR one-counter", "DECR $key", "INCRBY $key 5", "DECRBY $key 5", "INCRBYFLOAT $key 2",
		"MULTI & INCR $any & INCR $any & EXEC",
	}},
	{expiring, featureCallers, []string{
		"SETEX $key 99999 $value", "PSETEX $key 99999000 $value", "GETEX $key EX 99999", "EXPIRE $key 99999",
		"PEXPIRE $key 99999000", "PERSIST $key ; EXPIREAT $key 9000000000", "PERSIST $key ; PEXPIREAT $key 9000000000000",
		"TTL $key", "PTTL $key", "EXPIRETIME $key", "PEXPIRETIME $key",
	}},

	{slices.Concat(hashes, huge("hash")), featureCallers, []string{"HGET $key $member", "HSET $key $member $value", "HRANDFIELD $key"}},
	{hashes, featureCallers, []string{
		"HGETALL $key", "HKEYS $key", "HVALS $key", "HSCAN $key 0 COUNT 100", "HMGET $key 000001 000005 $member", "HLEN $key",
		"HDEL $key $member ; HSETNX $key $member $value", "MEMORY USAGE $key", "RENAME $key $tmp ; RENAME $tmp $key",
	}},
	{hashes.small(), featureCallers, []string{
		"HEXISTS $key $member", "HSTRLEN $key $member", "HMSET $key 000001 $value $member $value", "HINCRBY $tmp $member 1",
		"HINCRBYFLOAT $tmp $member 0.5",
	}},
	{hashes, 1, []string{"HGETALL $key", "COPY $key $tmp ; DEL $tmp"}},

	{slices.Concat(sets, huge("set")), featureCallers, []string{"SISMEMBER $key $member", "SRANDMEMBER $key"}},
	{sets, featureCallers, []string{
		"SMEMBERS $key", "SSCAN $key 0 COUNT 100", "SMISMEMBER $key 000001 000005 $member", "SCARD $key",
		"SREM $key $member ; SADD $key $member", "SPOP $key ; SADD $key $reply", "SMOVE $key $tmp $member ; SMOVE $tmp $key $member",
		"SUNION $key $next", "SINTER $key $next", "SDIFF $key $next", "SINTERCARD 2 $key $next",
	}},
	{sets, storeCallers, []string{"SUNIONSTORE $tmp $key $next", "SINTERSTORE $tmp $key $next", "SDIFFSTORE $tmp $key $next"}},

	{lists, featureCallers, []string{
		"LRANGE $key 0 -1", "LINDEX $key $index", "LPOS $key $item", "LLEN $key", "LSET $key -1 $value",
		"LPUSH $key $value ; LPOP $key", "RPUSH $key $value ; RPOP $key", "LPUSHX $key $value ; LTRIM $key 1 -1",
		"LINSERT $key BEFORE $item new ; LREM $key 1 new", "SORT_RO $key ALPHA LIMIT 0 10",
	}},
	{lists.small(), featureCallers, []string{
		"RPUSH $tmp $value", "RPUSHX $key $value ; LMPOP 1 $key RIGHT", "LPUSH $key $value ; BLPOP $key 1",
		"RPUSH $key $value ; BRPOP $key 1", "RPUSH $key $value ; BLMPOP 1 1 $key RIGHT",
		"RPOPLPUSH $key $tmp ; LMOVE $tmp $key LEFT RIGHT", "BRPOPLPUSH $key $tmp 1 ; BLMOVE $tmp $key LEFT RIGHT 1",
	}},
	{lists, storeCallers, []string{"SORT $key ALPHA STORE $tmp"}},

	{slices.Concat(zsets, huge("zset")), featureCallers, []string{
		"ZSCORE $key $member", "ZRANK $key $member", "ZRANGE $key 0 9", "ZCOUNT $key $index +inf", "ZRANDMEMBER $key",
		"ZINCRBY $key 1000 $member ; ZADD $key $index $member",
	}},
	{zsets, featureCallers, []string{
		"ZRANGE $key 0 -1 WITHSCORES", "ZREVRANGE $key 0 9", "ZRANGEBYSCORE $key $index +inf LIMIT 0 10",
		"ZREVRANGEBYSCORE $key $index -inf LIMIT 0 10", "ZREVRANK $key $member", "ZMSCORE $key 000001 000005 $member", "ZCARD $key",
		"ZSCAN $key 0 COUNT 100", "ZREM $key $member ; ZADD $key $index $member",
		"ZREMRANGEBYSCORE $key $index $index ; ZADD $key $index $member", "ZADD $key 0 new ; ZREMRANGEBYRANK $key 0 0",
		"ZADD $key 0 new ; ZPOPMIN $key", "ZUNION 2 $key $next", "ZINTER 2 $key $next", "ZDIFF 2 $key $next", "ZINTERCARD 2 $key $next",
	}},
	{zsets.small(), featureCallers, []string{
		"ZADD $key 1e6 new ; ZPOPMAX $key", "ZADD $key 0 new ; ZMPOP 1 $key MIN", "ZADD $key 0 new ; BZPOPMIN $key 1",
		"ZADD $key 1e6 new ; BZPOPMAX $key 1", "ZADD $key 0 new ; BZMPOP 1 1 $key MIN",
	}},
	{zsets, storeCallers, []string{
		"ZUNIONSTORE $tmp 2 $key $next", "ZINTERSTORE $tmp 2 $key $next", "ZDIFFSTORE $tmp 2 $key $next", "ZRANGESTORE $tmp $key 0 -1",
	}},
	{lexsets, featureCallers, []string{
		"ZRANGEBYLEX $key [000005 + LIMIT 0 10", "ZREVRANGEBYLEX $key + [000005 LIMIT 0 10", "ZLEXCOUNT $key [000005 +",
		"ZADD $key 0 new ; ZREMRANGEBYLEX $key [new +",
	}},

	{streams, featureCallers, []string{
		"XRANGE $key - + COUNT 100", "XREVRANGE $key + - COUNT 10", "XREAD COUNT 10 STREAMS $key $index", "XLEN $key",
		"XINFO STREAM $key", "XPENDING $key g", "XPENDING $key g - + 10", "XCLAIM $key g c 0 $index",
		"XAUTOCLAIM $key g c 0 $index COUNT 10",
		"XADD $key * f $value ; XREADGROUP GROUP g c STREAMS $key > ; XACK $key g $reply & XDEL $key $reply",
	}},
	{streams.small(), featureCallers, []string{
		"XADD $tmp * f $value", "XADD $tmp * f $value ; XTRIM $tmp MAXLEN 1", "XADD $tmp MAXLEN 10 * f $value ; XSETID $tmp $reply",
		"XGROUP CREATE $key h 0 ; XGROUP DESTROY $key h",
	}},
}

// storeCallers is for commands that write a whole collection. With more, a run takes too long.
const storeCallers = 4

func redisFeatures() (all []feature) {
	for _, rows := range redisRows {
		for _, text := range rows.templates {
			for _, data := range rows.data {
				all = append(all, feature{"redis", text, data, rows.callers, sending(atAnode, text), sending(atRedis, text), "the same"})
			}
		}
	}
	return all
}
