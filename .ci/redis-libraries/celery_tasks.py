"""Uses Celery as a program does, and raises if a result is wrong. The arguments are the redis://
URLs of two servers of one cluster: one for the program, and one for its worker."""
import contextlib
import subprocess
import sys

from celery import Celery, Task, chain, chord, exceptions
from celery.result import AsyncResult

PATIENCE = 90
ASK_EVERY = 5
app = Celery("tasks", broker=sys.argv[1], backend=sys.argv[1])


@app.task
def square(n: int) -> int:
    return n * n


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)


@app.task(bind=True)
def flaky(self: Task) -> int:
    if self.request.retries < 2:
        raise self.retry(countdown=0)
    return self.request.retries


@app.task(bind=True)
def echo(self: Task, text: str) -> str:
    if self.request.retries == 0:
        raise self.retry(countdown=0.1)
    return text


def outcome(result: AsyncResult, propagate: bool = True) -> object:
    """Waits as docs/redis.md advises: a result can be published before its subscription begins."""
    for _ in range(PATIENCE // ASK_EVERY):
        with contextlib.suppress(exceptions.TimeoutError):
            return result.get(ASK_EVERY, propagate=propagate)
    raise TimeoutError(f"task {result.id} is {result.state}")


def check() -> None:
    assert outcome(square.delay(3)) == 9
    assert outcome(square.apply_async([4], countdown=0.1, priority=6)) == 16
    assert outcome(chain(square.s(2), square.s())()) == 16
    assert outcome(chord(square.s(n) for n in range(20))(total.s())) == 2470
    assert outcome(flaky.delay()) == 2
    assert isinstance(outcome(square.delay("text"), propagate=False), TypeError)
    texts = [end.rjust(size, "x") for size in (100, 5000, 1_000_000) for end in "ab"]
    results = [echo.apply_async([text], countdown=n % 2 / 10) for n, text in enumerate(texts)]
    assert [outcome(result) for result in results] == texts
    assert app.control.ping(timeout=PATIENCE, limit=1) == [{"worker@test": {"ok": "pong"}}]


if sys.argv[2] == "worker":
    app.worker_main(["--quiet", "worker", "--concurrency=2", "--hostname=worker@test", "--loglevel=critical"])
else:
    with subprocess.Popen([sys.executable, __file__, sys.argv[2], "worker"]) as worker:
        try:
            check()
        finally:
            worker.terminate()
