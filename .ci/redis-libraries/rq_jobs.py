"""Uses RQ as a program does, and raises if a result is wrong. The argument is a redis:// URL."""
import sys

from redis import Redis
from rq import Queue, Retry, Worker

redis = Redis.from_url(sys.argv[1])
queue = Queue("jobs", connection=redis)
squares = [queue.enqueue("operator.pow", n, 2) for n in range(10)]
dependent = queue.enqueue("operator.add", 1, 2, depends_on=squares[-1])
failing = queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=1))
Worker([queue], connection=redis).work(burst=True, logging_level="CRITICAL")

assert [job.return_value() for job in squares] == [n * n for n in range(10)]
assert dependent.return_value() == 3
assert "ZeroDivisionError" in failing.latest_result().exc_string
assert queue.failed_job_registry.get_job_ids() == [failing.id]
assert (queue.count, queue.finished_job_registry.count) == (0, 11)
assert redis.type(f"rq:results:{dependent.id}") == b"stream"
