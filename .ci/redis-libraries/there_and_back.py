"""Moves data from Redis to anode and back as docs/redis.md says, and raises unless all ends are
equal. The argument is the redis:// URL of an empty anode."""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

from redis import VERSION, Redis

COPY = [sys.executable, str(pathlib.Path(__file__).parents[2] / "examples/python/copy_data.py")]
DATABASES = 0, 1, 15
LONG = "m" * 5000
DATA = f"""SET text \x00\xffAh; SET \x00brief v EX 9999; SETBIT bits 77 1; PFADD visitors a b; GEOADD places 13.4 52.5 Berlin
HSET hash a 1 {LONG} 2; SADD set 1 {LONG}; ZADD zset -inf a 0.1 {LONG}2 0.1 {LONG}1 1e300 b; EXPIRE zset 9999
XGROUP CREATE empty g 0 MKSTREAM; XGROUP CREATE stream g 0; XGROUP CREATE stream late $; XGROUP CREATECONSUMER stream g idle
XREADGROUP GROUP g a COUNT 210 STREAMS stream >; XREADGROUP GROUP g b COUNT 5 STREAMS stream >; XACK stream g 7
XCLAIM stream g b 0 9; XDEL stream 290; PEXPIRE stream 9999000"""


def connect(url: str, db: int = 0) -> Redis:
    server = Redis.from_url(url, db=db, **({"protocol": 2} if VERSION >= (5,) else {}))
    server.response_callbacks.clear()
    return server


@contextlib.contextmanager
def real_redis() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", folder / "s", "--dir", folder, "--save", "",
                               "--enable-debug-command", "yes", "--databases", "32"], stdout=subprocess.DEVNULL) as process:
            try:
                while not (folder / "s").exists() and process.poll() is None:
                    time.sleep(0.01)
                yield f"unix://{folder}/s"
            finally:
                process.kill()


def describe(server: Redis, key: bytes) -> list:
    ask = server.execute_command
    kind = ask("TYPE", key)
    if kind == b"stream":
        info, groups = ask("XINFO", "STREAM", key), ask("XINFO", "GROUPS", key)
        value = [info[:2], info[6:], groups, ask("XRANGE", key, "-", "+")]  # without the radix tree and idle times
        for group in groups:
            value += [consumer[:4] for consumer in ask("XINFO", "CONSUMERS", key, group[1])]
            value += [p[:2] + p[3:] for p in ask("XPENDING", key, group[1], "-", "+", 1000)]
    elif kind == b"hash":
        value = sorted(zip(ask("HKEYS", key), ask("HVALS", key)))
    elif kind == b"set":
        value = sorted(ask("SMEMBERS", key))
    else:
        value = ask(*{b"string": ("GET", key), b"list": ("LRANGE", key, 0, -1), b"zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])
    return [kind, ask("PEXPIRETIME", key), value]


def compare(a: str, b: str) -> None:
    for db in DATABASES:
        here, there = connect(a, db), connect(b, db)
        assert sorted(here.keys()) == sorted(there.keys()) != []
        for key in here.keys():
            assert describe(here, key) == describe(there, key), (db, key)


anode = sys.argv[1]
with real_redis() as first, real_redis() as last:
    for database in DATABASES:
        writes = connect(first, database).pipeline()
        for n in range(1, 301):
            writes.rpush("list", n).sadd("set", n).hset("hash", n, database).zadd("zset", {n: n / 7}).xadd("stream", {"n": n}, n)
        for line in DATA.replace("\n", ";").split(";"):
            writes.execute_command(*line.encode("latin-1").split())
        writes.execute()

    origin = connect(first)
    origin.pipeline().xdel("stream", 20).xtrim("stream", minid=4, approximate=False).execute()  # these stay pending
    for source, target in (first, anode), (anode, last):
        assert b"is a HyperLogLog" in subprocess.check_output([*COPY, source, target], stderr=subprocess.STDOUT)
        compare(first, target)
    assert connect(last).execute_command("DEBUG", "DIGEST") == origin.execute_command("DEBUG", "DIGEST")

    if VERSION >= (5,):  # it speaks RESP3, which redis-py 8 does by default
        connect(anode).flushall()
        subprocess.run([*COPY, first + "?protocol=3", anode + "?protocol=3"], check=True, capture_output=True)
        compare(first, anode)

    # Each of these keys fills a pipeline, and none of them may land in another database.
    origin.pipeline().flushall().set("name", "of database 0").execute()
    connect(anode).flushall()
    for database in 20, 21:
        connect(first, database).mset({name: "x" * (3 << 20) for name in ("name", "second", "third")})
    result = subprocess.run([*COPY, first, anode], capture_output=True)
    assert result.returncode == 1 and result.stderr.count(b"3 keys are not copied") == 2, result
    assert connect(anode).keys() == [b"name"] and connect(anode).get("name") == b"of database 0"

    origin.pipeline().flushall().setrange("huge", 9 << 20, "x").execute()
    for source, complaint in (first, b"'huge' is missing or incomplete"), (anode, b"the same store"), (anode + "/1", b"names a database"):
        result = subprocess.run([*COPY, source, anode], capture_output=True)
        assert result.returncode == 1 and complaint in result.stderr, result
    connect(anode).flushall()
