"""A session, a rate limiter, a transfer, a lock, a job queue and a notification, with redis-py.

    python3 shop.py [redis://127.0.0.1:6379]

Nothing here is special to anode. The program prints the same lines with Redis.
"""

import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import redis

url = sys.argv[1] if len(sys.argv) > 1 else "redis://127.0.0.1:6379"
db = redis.Redis.from_url(url, decode_responses=True)
shop = f"shop:{uuid.uuid4()}"  # each run has its own keys


def session():
    key = f"{shop}:session"
    db.pipeline().hset(key, mapping={"user": "alice", "theme": "dark"}).expire(key, 3600).execute()
    print("session of", db.hget(key, "user"))
    db.pexpire(key, 50)
    while db.exists(key):
        time.sleep(0.01)
    print("session has expired")


# A script is one transaction.
count = db.register_script("""
    local n = redis.call('INCR', KEYS[1])
    if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
    return n
""")


def rate_limiter(pool):
    allowed = pool.map(lambda _: count(keys=[f"{shop}:rate"], args=[60]) <= 5, range(20))
    print(sum(allowed), "of 20 requests allowed")


def transfers(pool):
    alice, bob = f"{shop}:alice", f"{shop}:bob"  # they can be on different shards
    db.mset({alice: 100, bob: 0})

    def transfer(tx):  # runs again if alice's balance changes meanwhile
        if int(tx.get(alice)) >= 30:
            tx.multi()
            tx.decrby(alice, 30).incrby(bob, 30)

    list(pool.map(lambda _: db.transaction(transfer, alice), range(8)))
    print("balances:", *db.mget(alice, bob))
    db.delete(alice, bob)


def lock():
    with db.lock(f"{shop}:lock", timeout=60):
        second = db.lock(f"{shop}:lock").acquire(blocking=False)
    print("second lock", "granted" if second else "refused")


def job_queue(pool):
    waiting, active = f"{shop}:waiting", f"{shop}:active"

    def work():  # a job stays in a list until it is done
        for _ in range(2):
            job = db.blmove(waiting, active, 60, "LEFT", "RIGHT")
            print("job:", job)
            db.lrem(active, 1, job)

    worker = pool.submit(work)
    db.rpush(waiting, "pack", "ship")
    worker.result()


def notification():
    with db.pubsub() as news:
        news.subscribe(f"{shop}:news")
        messages = news.listen()
        next(messages)  # the confirmation
        db.publish(f"{shop}:news", "sold out")
        print("news:", next(messages)["data"])


with ThreadPoolExecutor(8) as threads:
    session()
    rate_limiter(threads)
    transfers(threads)
    lock()
    job_queue(threads)
    notification()
