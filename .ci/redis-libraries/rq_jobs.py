"""Uses RQ as a program does, and raises if a result is wrong. The arguments are the redis:// URLs
of two servers of one cluster: one for the program, and one for its worker."""
import os
import sys
import time
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry, Worker, get_current_job


def echo(data: bytes) -> bytes:
    if get_current_job().retries_left:
        raise RuntimeError("not yet")
    return data


def work() -> None:
    Worker(["jobs"], connection=Redis.from_url(sys.argv[2])).work(burst=True, with_scheduler=True, logging_level="CRITICAL")


redis = Redis.from_url(sys.argv[1])
queue = Queue("jobs", connection=redis)
squares = [queue.enqueue("operator.pow", n, 2) for n in range(10)]
dependent = queue.enqueue("operator.add", 1, 2, depends_on=squares[-1])
failing = queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=1))
work()

assert [job.return_value() for job in squares] == [n * n for n in range(10)]
assert dependent.return_value() == 3
assert "ZeroDivisionError" in failing.latest_result().exc_string
assert queue.failed_job_registry.get_job_ids() == [failing.id]
assert (queue.count, queue.finished_job_registry.count) == (0, 11)
assert redis.type(f"rq:results:{dependent.id}") == b"stream"

payloads = [os.urandom(size) for size in (100, 5000, 1_000_000) for _ in range(2)]  # RQ compresses jobs
jobs = [queue.enqueue_in(timedelta(seconds=n % 2), "__main__.echo", data, retry=Retry(max=1)) for n, data in enumerate(payloads)]
while queue.scheduled_job_registry.count:
    time.sleep(0.5)
    work()
assert [job.return_value() for job in jobs] == payloads
assert (queue.count, queue.finished_job_registry.count, queue.failed_job_registry.count) == (0, 17, 1)
