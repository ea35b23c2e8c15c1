"""Uses django-redis on database 1 as a program does, and raises if a result is wrong. The argument
is a redis:// URL without a database."""
import sys

from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from redis import Redis

settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": sys.argv[1] + "/1"}})
database0 = Redis.from_url(sys.argv[1])
database0.set(cache.make_key("user"), "of another program")

assert cache.get("user") is None
assert cache.add("user", {"name": "a"}, timeout=1000) and not cache.add("user", {})
assert cache.get("user") == {"name": "a"} and 800 < cache.ttl("user") <= 1000
assert cache.persist("user") and cache.ttl("user") is None
assert cache.get_or_set("visits", 1) == 1 and cache.incr("visits", 2) == 3
assert cache.incr_version("visits") == 2 and cache.get("visits", version=2) == 3

pages = {f"page:{n}": "x" * n for n in range(200)}
cache.set_many(pages)
assert cache.get_many(pages) == pages
assert set(cache.iter_keys("page:*")) == set(pages)
assert cache.delete_pattern("page:1*") == 111 and len(cache.keys("page:*")) == 89

with cache.lock("lock", timeout=1000):
    assert not cache.lock("lock").acquire(blocking=False)
assert cache.lock("lock").acquire(blocking=False)

session = SessionStore()
session["cart"] = [1, 2]
session.save()
assert SessionStore(session.session_key)["cart"] == [1, 2]

cache.clear()
assert cache.keys("*") == []
assert database0.getdel(cache.make_key("user")) == b"of another program"
