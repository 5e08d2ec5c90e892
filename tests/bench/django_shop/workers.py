"""Forked workers that call the project's WSGI application, as those of a web server do, but without its HTTP."""
import collections
import gc
import itertools
import multiprocessing
import sys
import time
import wsgiref.util
from random import Random

from django.core.signals import got_request_exception
from django.core.wsgi import get_wsgi_application

from django_shop.data import CATEGORIES, CUSTOMERS, PRODUCTS
from django_shop.views import PAGE

LINES, WARM_UP_REQUESTS, TIMEOUT_S = 3, 30, 120


def requests(dice):
    """Yields the method, path and query string of four views that list or show for each checkout, without end."""
    while True:
        customer, basket = dice.randint(1, CUSTOMERS), dice.sample(range(1, PRODUCTS + 1), LINES)
        yield "GET", "/categories/%d/%d" % (dice.randint(1, CATEGORIES),
                                            dice.randint(1, PRODUCTS // CATEGORIES // PAGE)), ""
        yield "GET", "/products/%d" % basket[0], ""
        yield "GET", "/products/%d" % basket[1], ""
        yield "POST", "/customers/%d/checkout" % customer, "&".join("product=%d" % product for product in basket)
        yield "GET", "/customers/%d/orders" % customer, ""


def succeeds(application, method, path, query):
    environ = {"REQUEST_METHOD": method, "PATH_INFO": path, "QUERY_STRING": query}
    wsgiref.util.setup_testing_defaults(environ)
    response = application(environ, lambda status, headers: None)
    response.close()
    return response.status_code == 200


def work(seed, seconds, barrier, results):
    """Reports its counts and its exceptions. Only "views" and "client_s" are limited to the measured period."""
    application, counts, exceptions = get_wsgi_application(), collections.Counter(), []
    got_request_exception.connect(lambda **_: exceptions.append(repr(sys.exc_info()[1])), weak=False)

    def call(method, path, query):
        is_ok = succeeds(application, method, path, query)
        counts.update(requests=1, errors=int(not is_ok), checkouts=int(is_ok and method == "POST"))
        return is_ok

    pending = requests(Random(seed))
    for request in itertools.islice(pending, WARM_UP_REQUESTS + seed % 5):  # Workers begin at different views.
        call(*request)
    barrier.wait(TIMEOUT_S)
    end, cpu_s = time.monotonic() + seconds, time.process_time()
    for request in pending:
        is_ok = call(*request)
        if time.monotonic() >= end:
            break
        counts["views"] += is_ok
        counts["client_s"] = time.process_time() - cpu_s
    results.put((counts, exceptions))


def serve(workers, seconds, seed):
    """Prints a line when the measured period begins and when it ends, so that the caller can sample the servers."""
    context = multiprocessing.get_context("fork")
    barrier, results = context.Barrier(workers + 1), context.Queue()
    gc.freeze()  # A worker's first collections would copy all pages of its parent.
    for i in range(workers):
        context.Process(target=work, args=(seed * workers + i, seconds, barrier, results), daemon=True).start()
    barrier.wait(TIMEOUT_S)
    print(flush=True)
    time.sleep(seconds)
    print(flush=True)
    counts, exceptions = collections.Counter(), []
    for _ in range(workers):
        own_counts, own_exceptions = results.get(timeout=TIMEOUT_S)
        counts.update(own_counts)
        exceptions += own_exceptions
    return {"counts": counts, "first_error": exceptions[0] if exceptions else ""}
