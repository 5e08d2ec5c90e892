"""Places orders in several threads, with ATOMIC_REQUESTS and the database cache, which ignores errors of the database.

For each line of input, it prints a line once more orders have succeeded. At the end it prints each order's status.
"""
import concurrent.futures
import itertools
import json
import sys
import threading

import django
from django.conf import settings
from django.core.cache import cache
from django.core.management import call_command
from django.http import HttpRequest, HttpResponse
from django.test import Client
from django.urls import path

THREADS = 4

settings.configure(
    DATABASES={"default": {"ENGINE": "grizzlydb.django", "ATOMIC_REQUESTS": True}},
    CACHES={"default": {"BACKEND": "django.core.cache.backends.db.DatabaseCache", "LOCATION": "cache"}},
    INSTALLED_APPS=["shop"], ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], SECRET_KEY="only for tests",
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True)
django.setup()

from shop.models import Item  # noqa: E402


def order(request: HttpRequest, name: str) -> HttpResponse:
    cache.set(name, Item.objects.create(name=name).pk)
    return HttpResponse()


urlpatterns = [path("order/<name>", order)]


def main() -> None:
    statuses: dict[int, int] = {}
    numbers, stopping, succeeded = itertools.count(), threading.Event(), threading.Event()

    def place_orders() -> None:
        client = Client(raise_request_exception=False)
        while not stopping.is_set():
            number = next(numbers)
            statuses[number] = client.get(f"/order/{number}").status_code
            if statuses[number] == 200:
                succeeded.set()

    call_command("migrate", verbosity=0)
    call_command("createcachetable")
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        workers = [pool.submit(place_orders) for _ in range(THREADS)]
        for _ in sys.stdin:
            for _ in range(5 * THREADS):
                succeeded.clear()
                succeeded.wait()
            print("served", flush=True)
        stopping.set()
    for worker in workers:
        worker.result()
    print(json.dumps(statuses))


main()
