"""Forked workers that call the project's WSGI application, as those of a web server do, but without its HTTP."""
import collections
import concurrent.futures
import multiprocessing
import sys
import time
import wsgiref.util
from random import Random

from django.core.signals import got_request_exception
from django.core.wsgi import get_wsgi_application

from django_shop.data import CATEGORIES, CUSTOMERS, PRODUCTS
from django_shop.views import PAGE

LINES, WARM_UP_S = 3, 2.0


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


def work(seed, start, end):
    """Returns its counts and its exceptions. Only "views" and "client_s" are limited to the measured period."""
    application, counts, exceptions = get_wsgi_application(), collections.Counter(), []
    got_request_exception.connect(lambda **_: exceptions.append(repr(sys.exc_info()[1])), weak=False)
    for method, path, query in requests(Random(seed)):
        cpu_s = time.process_time()
        is_ok = succeeds(application, method, path, query)
        now = time.monotonic()
        counts.update(requests=1, errors=int(not is_ok), checkouts=int(is_ok and method == "POST"))
        if now >= end:
            return counts, exceptions
        if now >= start:
            counts.update(views=int(is_ok), client_s=time.process_time() - cpu_s)


def serve(workers, seconds, seed):
    """Prints a line when the measured period begins and when it ends, so that the caller can sample the servers."""
    start = time.monotonic() + WARM_UP_S
    with concurrent.futures.ProcessPoolExecutor(workers, multiprocessing.get_context("fork")) as pool:
        futures = [pool.submit(work, seed * workers + i, start, start + seconds) for i in range(workers)]
        for moment in start, start + seconds:
            time.sleep(max(0, moment - time.monotonic()))
            print(flush=True)
        counts, exceptions = collections.Counter(), []
        for future in futures:
            own_counts, own_exceptions = future.result()
            counts.update(own_counts)
            exceptions += own_exceptions
    return {"counts": counts, "first_error": exceptions[0] if exceptions else ""}
