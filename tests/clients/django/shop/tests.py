"""The project's own tests, for manage.py test. Each of them writes, as does the process when it ends."""
import atexit
import concurrent.futures
import contextlib
import os
import unittest
import urllib.request

from django.db import OperationalError, connections
from django.test import LiveServerTestCase, TestCase, TransactionTestCase

from shop.models import Item


def write_everywhere():
    """Writes through every alias, on a connection of its own. A database that was not set up has no tables."""
    for alias in connections:
        connection = connections.create_connection(alias)
        with contextlib.closing(connection), contextlib.suppress(OperationalError), connection.cursor() as cursor:
            cursor.execute("UPDATE shop_item SET stock = stock + 1")


if os.environ.get("SHOP_WRITES_AT_IMPORT"):
    write_everywhere()
atexit.register(write_everywhere)


class InTransaction(TestCase):
    def test_starts_empty(self):
        Item.objects.create(name="honey")
        self.assertEqual(Item.objects.count(), 1)


class Committing(TransactionTestCase):
    databases = set(os.environ.get("SHOP_TESTED_ALIASES", "default").split())

    def test_other_threads_and_mirrors_see_the_row(self):
        Item.objects.create(name="salmon")
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            self.assertEqual(thread.submit(Item.objects.count).result(), 1)
        for alias in self.databases - {"default"}:
            is_mirror = connections[alias].settings_dict["TEST"]["MIRROR"]
            self.assertEqual(Item.objects.using(alias).count(), 1 if is_mirror else 0)


class Served(LiveServerTestCase):
    def test_a_view_writes(self):
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with browser.open(self.live_server_url + "/add/berries") as response:
            self.assertEqual(response.read(), b"1")
        self.assertEqual(Item.objects.get().name, "berries")


class WithoutDatabase(unittest.TestCase):
    """Django sets up no database for such a test, and does not keep it from using one."""

    def test_finds_no_rows(self):
        with contextlib.suppress(OperationalError):
            self.assertEqual(Item.objects.update(stock=1), 0)
