"""Copies all data between two servers that speak Redis 7: from Redis to anode, or back.

    python3 copy_data.py redis://SOURCE:6379 redis://TARGET:6379

Stop the writers first. Keys of the target with the same names are replaced. Each key that could not
be copied is named, and the exit code is 1 then.
"""
import itertools
import sys
import uuid
from collections.abc import Iterator

from redis import VERSION, ConnectionPool, Redis, RedisError, ResponseError
from redis.connection import parse_url

PAGE = 200  # keys or elements of one read
BATCH_BYTES = 2 << 20  # of one pipeline
SCANS = {b"set": "SSCAN", b"hash": "HSCAN", b"zset": "ZSCAN"}
Commands = Iterator[tuple]


def connect(url: str, db: int) -> Redis:
    options = parse_url(url)
    if options.get("db"):
        raise ValueError("a URL names a database, but the script copies all databases")
    if VERSION >= (5,):
        options["protocol"] = 2  # replies have other shapes in RESP3
    server = Redis(connection_pool=ConnectionPool(**options | {"db": db}))
    server.response_callbacks.clear()  # replies stay as they are sent
    return server


def has_database(url: str, db: int) -> bool:
    try:
        connect(url, db).execute_command("PING")
    except ResponseError as error:
        if "out of range" not in str(error) and "cluster mode" not in str(error):
            raise
        return False
    return True


class Reader:
    """Sends the first read of many keys in one pipeline. Most keys need no other."""

    def __init__(self, source: Redis) -> None:
        self.source, self.replies = source, {}

    def prefetch(self, commands: list[tuple]) -> None:
        pipeline = self.source.pipeline(transaction=False)
        for command in commands:
            pipeline.execute_command(*command)
        replies = zip(commands, pipeline.execute(raise_on_error=False))
        self.replies = {command: reply for command, reply in replies if not isinstance(reply, Exception)}

    def ask(self, *command: object) -> object:
        return self.replies.pop(command) if command in self.replies else self.source.execute_command(*command)


def first_read(key: bytes, kind: bytes) -> tuple:
    if kind == b"string":
        return "GET", key
    if kind == b"list":
        return "LRANGE", key, 0, PAGE - 1
    if kind in SCANS:
        return SCANS[kind], key, 0, "COUNT", PAGE
    return ()


def fields(reply: list) -> dict:
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def scan(source: Reader, *command: object) -> Iterator[list]:
    cursor = 0
    while cursor != b"0":
        cursor, page = source.ask(*command, cursor, "COUNT", PAGE)
        yield page


def by_id(source: Reader, command: tuple, *count: str) -> Iterator[list]:
    start = b"-"
    while page := source.ask(*command, start, "+", *count, PAGE):
        yield from page
        if len(page) < PAGE:
            return
        start = b"(" + page[-1][0]


def order(entry_id: bytes) -> list[int]:
    return [int(part) for part in entry_id.split(b"-")]


def stream(source: Reader, key: bytes) -> Commands:
    """Only an entry that exists can be claimed. So pending ones that are gone return for a moment."""
    ask = source.ask
    info = fields(ask("XINFO", "STREAM", key))
    groups = [fields(group) for group in ask("XINFO", "GROUPS", key)]
    pending = [(g["name"], *p) for g in groups for p in by_id(source, ("XPENDING", key, g["name"]))]
    awaited, gone = sorted({p[1] for p in pending}, key=order, reverse=True), []
    yield "XGROUP", "CREATE", key, "", 0, "MKSTREAM"
    yield "XGROUP", "DESTROY", key, ""
    for entry_id, values in by_id(source, ("XRANGE", key), "COUNT"):
        while awaited and order(awaited[-1]) <= order(entry_id):
            if (missing := awaited.pop()) != entry_id:
                gone.append(missing)
                yield "XADD", key, missing, "", ""
        yield "XADD", key, entry_id, *values
    for missing in reversed(awaited):
        gone.append(missing)
        yield "XADD", key, missing, "", ""
    for g in groups:
        read = -1 if g["entries-read"] is None else g["entries-read"]
        yield "XGROUP", "CREATE", key, g["name"], g["last-delivered-id"], "ENTRIESREAD", read
        for consumer in ask("XINFO", "CONSUMERS", key, g["name"]):
            yield "XGROUP", "CREATECONSUMER", key, g["name"], fields(consumer)["name"]
    for group, entry_id, consumer, idle, count in pending:
        yield "XCLAIM", key, group, consumer, 0, entry_id, "IDLE", idle, "RETRYCOUNT", count, "FORCE", "JUSTID"
    yield "XTRIM", key, *(("MINID", info["first-entry"][0]) if info["length"] else ("MAXLEN", 0))
    yield from (("XDEL", key, entry_id) for entry_id in gone)
    yield ("XSETID", key, info["last-generated-id"], "ENTRIESADDED", info["entries-added"],
           "MAXDELETEDID", info["max-deleted-entry-id"])


def contents(source: Reader, key: bytes, kind: bytes) -> Commands:
    """Yields the commands that create a key."""
    if kind == b"string":
        if (value := source.ask("GET", key)) is not None:
            if value.startswith(b"HYLL"):
                print(f"{key!r} is a HyperLogLog: anode keeps its bytes, but has no PF commands", file=sys.stderr)
            yield "SET", key, value
    elif kind == b"list":
        for first in itertools.count(0, PAGE):
            page = source.ask("LRANGE", key, first, first + PAGE - 1)
            yield from (("RPUSH", key, item) for item in page)
            if len(page) < PAGE:
                break
    elif kind == b"set":
        yield from (("SADD", key, member) for page in scan(source, "SSCAN", key) for member in page)
    elif kind == b"hash":
        yield from (("HSET", key, *pair) for page in scan(source, "HSCAN", key) for pair in zip(page[::2], page[1::2]))
    elif kind == b"zset":
        yield from (("ZADD", key, *pair) for page in scan(source, "ZSCAN", key) for pair in zip(page[1::2], page[::2]))
    elif kind == b"stream":
        yield from stream(source, key)
    elif kind != b"none":
        raise ResponseError(f"anode has no type {kind.decode()}")


class Writer:
    """Sends commands in pipelines, and remembers the first error of each key."""

    def __init__(self, target: Redis) -> None:
        self.pipeline = target.pipeline(transaction=False)
        self.keys, self.size, self.failed = [], 0, {}

    def send(self, key: bytes, *command: object) -> None:
        self.pipeline.execute_command(*command)
        self.keys.append(key)
        self.size += sum(200 + len(word) for word in command if isinstance(word, bytes))
        if self.size > BATCH_BYTES:
            self.flush()

    def flush(self) -> None:
        for key, reply in zip(self.keys, self.pipeline.execute(raise_on_error=False)):
            if isinstance(reply, Exception):
                self.failed.setdefault(key, reply)
        self.keys, self.size = [], 0


def copy(source: Redis, target: Redis, db: int) -> bool:
    reader, writer, count = Reader(source), Writer(target), 0
    for keys in scan(reader, "SCAN"):
        reader.prefetch([(question, key) for key in keys for question in ("TYPE", "PEXPIRETIME")])
        found = [(key, reader.ask("TYPE", key), reader.ask("PEXPIRETIME", key)) for key in keys]
        reader.prefetch([read for key, kind, _ in found if (read := first_read(key, kind))])
        for key, kind, expiry in found:
            count += 1
            writer.send(key, "DEL", key)
            try:
                for command in contents(reader, key, kind):
                    writer.send(key, *command)
            except ResponseError as error:
                writer.failed[key] = error
            if expiry > 0:
                writer.send(key, "PEXPIREAT", key, expiry)
    writer.flush()
    for key, error in writer.failed.items():
        print(f"database {db}: {key[:100]!r} is missing or incomplete: {error}", file=sys.stderr)
    if count:
        print(f"database {db}: copied {count - len(writer.failed)} of {count} keys")
    return not writer.failed


def main(source: str, target: str) -> bool:
    here, there, probe = connect(source, 0), connect(target, 0), f"copy_data:{uuid.uuid4()}"
    there.execute_command("SET", probe, "", "EX", 60)
    same = here.execute_command("EXISTS", probe)
    there.execute_command("DEL", probe)
    if same:
        sys.exit("the source and the target are the same store")
    whole = True
    for db in itertools.takewhile(lambda db: has_database(source, db), itertools.count()):
        keys = connect(source, db).execute_command("DBSIZE")
        if keys and has_database(target, db):
            whole &= copy(connect(source, db), connect(target, db), db)
        elif keys:
            print(f"database {db}: {keys} keys are not copied, because the target has no such database", file=sys.stderr)
            whole = False
    return whole


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        sys.exit(0 if main(*sys.argv[1:]) else 1)
    except (RedisError, ValueError) as failure:
        sys.exit(f"the copy is incomplete: {failure}")
