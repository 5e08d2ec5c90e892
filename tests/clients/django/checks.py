"""Uses a migrated cluster as an application does. The arguments name the checks to run; each starts without rows."""
import asyncio
import concurrent.futures
import contextlib
import datetime
import decimal
import os
import socket
import sys
from unittest import TestCase, mock

import django
from django.db import DatabaseError, IntegrityError, OperationalError, close_old_connections, connection, transaction
from django.db.models import Count, F, StdDev, Value
from django.db.models.functions import MD5, TruncDay
from django.test import Client
from django.test.utils import CaptureQueriesContext
from django.views.debug import ExceptionReporter

import grizzlydb

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()

from shop.models import Item, Sale  # noqa: E402

raises = TestCase().assertRaises


def names():
    return sorted(Item.objects.values_list("name", flat=True))


def in_thread(function):
    """Runs the function on another connection."""
    def run():
        with contextlib.closing(connection):
            return function()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(run).result()


@contextlib.contextmanager
def spy(method):
    """Counts the calls of a method of all sockets."""
    calls = mock.Mock(side_effect=getattr(socket.socket, method))
    with mock.patch.object(socket.socket, method, lambda *arguments: calls(*arguments)):
        yield calls


def ask_scenario(event):
    """The scenario reads this line, acts, and then replies."""
    print(event, flush=True)
    assert sys.stdin.readline()


def values():
    fields = {"name": "100% 'Bär' %s", "price": decimal.Decimal("12.50"), "stock": 2 ** 62, "picture": b"\0\xff",
              "details": {"tags": ["a", None], "kg": 1.5}}
    item = Item.objects.create(**fields)
    assert Item.objects.values(*fields).get(pk=item.pk, details__tags__0="a", name__contains="0% '") == fields
    at = datetime.datetime(2024, 3, 30, 23, 30, 0, 5000, datetime.timezone.utc)
    Sale.objects.create(item=item, at=at, is_paid=True)
    assert Sale.objects.values_list("at", "is_paid").get(item__name__iregex="^100. 'b") == (at, True)
    is_file = connection.settings_dict["ENGINE"] == "django.db.backends.sqlite3"  # Python's re lacks PCRE's options.
    for pattern in r"'\w+'", r"\bBär\b" if is_file else r"(*UCP)(?-s)\bBär\b":
        assert Item.objects.filter(pk=item.pk, name__regex=pattern, name__iregex=r"'b\wR").exists(), pattern
    assert not Item.objects.annotate(text=Value("a\nb")).filter(text__regex="a.b").exists()
    with connection.cursor() as cursor:
        assert cursor.execute("SELECT %s, '%%s', 7 %% 4", [1]).fetchall() == [(1, "%s", 3)]
        assert cursor.execute("SELECT %(a)s + %(a)s", {"a": 2, "unused": 0}).fetchall() == [(4,)]
        cursor.executemany("UPDATE shop_item SET stock = %(n)s", ({"n": n} for n in range(3)))
    assert Item.objects.get().stock == 2


def functions():
    items = [Item.objects.create(name=name, stock=stock) for name, stock in (("a", 1), ("b", 5))]
    Sale.objects.create(item=items[0], at=datetime.datetime(2024, 3, 30, 23, 30, tzinfo=datetime.timezone.utc))
    days = Sale.objects.filter(at__hour=0).annotate(day=TruncDay("at")).values("day").annotate(n=Count("*"))
    assert [(row["day"].isoformat(), row["n"]) for row in days] == [("2024-03-31T00:00:00+01:00", 1)]
    assert Sale.objects.filter(at__lt=F("at") + datetime.timedelta(microseconds=1)).exists()
    assert Item.objects.aggregate(s=StdDev("stock")) == {"s": 2.0}
    assert Item.objects.annotate(h=MD5("name")).get(name="a").h == "0cc175b9c0f1b6a831c399e269772661"


def transactions():
    committed = []
    with transaction.atomic():
        Item.objects.create(name="kept")
        transaction.on_commit(lambda: committed.append(in_thread(names)))
        with raises(IntegrityError), transaction.atomic():
            Item.objects.create(name="undone")
            transaction.on_commit(lambda: committed.append("undone"))
            Item.objects.create(name="kept")
        assert in_thread(names) == []
    assert committed == [["kept"]]
    with raises(ZeroDivisionError), transaction.atomic():
        Item.objects.all().delete()
        raise ZeroDivisionError
    assert names() == ["kept"]


def foreign_keys():
    with transaction.atomic():
        Sale.objects.create(item_id=77)
        Item.objects.create(pk=77, name="late")
    with raises(IntegrityError), transaction.atomic(), connection.constraint_checks_disabled():
        Sale.objects.create(item_id=78)
    with raises(IntegrityError):
        Sale.objects.create(item_id=78)
    assert Sale.objects.count() == 1


def contention():
    item = Item.objects.create(name="honey", stock=40)

    def sell(_):
        with contextlib.closing(connection), transaction.atomic():
            locked = Item.objects.select_for_update().get(pk=item.pk)
            locked.stock -= 1
            locked.save()
            return Sale.objects.create(item=locked).pk
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        assert len(set(threads.map(sell, range(40)))) == 40
    assert Item.objects.get().stock == 0


def bulk():
    items = Item.objects.bulk_create(Item(name=str(n), stock=n) for n in range(1500))
    assert [item.pk for item in items] == list(Item.objects.order_by("stock").values_list("pk", flat=True))
    seen = 0
    for item in Item.objects.iterator(chunk_size=100):
        seen += 1
        if item.stock % 500 == 0:
            Sale.objects.create(item=item)
    assert (seen, Sale.objects.count()) == (1500, 3)
    assert Item.objects.bulk_update([Item(pk=item.pk, price=1) for item in items[:400]], ["price"]) == 400
    Item.objects.bulk_create([Item(name="0", stock=9)], update_conflicts=True, unique_fields=["name"],
                             update_fields=["stock"])
    assert Item.objects.get(name="0").stock == 9
    assert Item.objects.all().delete()[0] == 1503


def bulk_beyond_one_request():
    Item.objects.bulk_create(Item(name=str(n), picture=bytes(1 << 20)) for n in range(13))
    assert Item.objects.count() == 13


def bulk_below_a_proxys_limit():
    with spy("sendall") as sends:
        for field, value in ("picture", bytes(9000)), ("slug", "熊" * 3000), ("details", {"a": '"熊' * 1000}):
            Item.objects.bulk_create(Item(name=field + str(n), **{field: value}) for n in range(150))
    assert max(len(call.args[1]) for call in sends.call_args_list) < 1 << 20


def interrupt_a_query():
    with mock.patch.object(socket.socket, "sendall", side_effect=ZeroDivisionError):
        names()


def undo_by_conflict():
    connection.cursor().execute("INSERT OR ROLLBACK INTO shop_item SELECT * FROM shop_item")


def exceed_a_request():
    Item.objects.create(name="large", picture=bytes(13 << 20))


def a_caught_error_does_not_hide_a_lost_transaction():
    committed = []
    for end_transaction in interrupt_a_query, undo_by_conflict, exceed_a_request:
        for inner in transaction.atomic(), transaction.atomic(savepoint=False), contextlib.nullcontext():
            with raises(grizzlydb.TransactionLost), transaction.atomic():
                Item.objects.create(name="order")
                transaction.on_commit(lambda: committed.append(True))
                with raises((DatabaseError, ZeroDivisionError)), inner:
                    end_transaction()
                with raises(DatabaseError):
                    Item.objects.create(name="afterwards")
            assert names() == committed == []
    with transaction.atomic():  # A program that asks for the rollback expects no error.
        Item.objects.create(name="order")
        with raises(IntegrityError), transaction.atomic():
            undo_by_conflict()
        transaction.set_rollback(True)
    assert names() == []


def the_debug_page_has_no_token():
    try:
        interrupt_a_query()
    except ZeroDivisionError:
        page = ExceptionReporter(None, *sys.exc_info()).get_traceback_html()
    assert "transport.py" in page and os.environ["GRIZZLY_TOKEN"] not in page


def requests():
    client = Client(raise_request_exception=False)
    with mock.patch.dict(connection.settings_dict, ATOMIC_REQUESTS=True):
        assert [client.get("/add/" + name).status_code for name in ("a", "broken", "b")] == [200, 500, 200]
    assert names() == ["a", "b"]


def request_counts():
    """A query is one request, also on a new connection in a new thread, and while Django logs it."""
    in_thread(names)
    with spy("connect") as connects, spy("sendall") as sends, CaptureQueriesContext(connection) as log:
        Item.objects.filter(name="it's", picture=b"\1").exists()
        in_thread(names)
    assert "'it''s'" in log[0]["sql"] and "X'01'" in log[0]["sql"], log[0]
    assert (connects.call_count, sends.call_count) == (0, 2), (connects.call_count, sends.call_count)


def health():
    assert connection.vendor == "sqlite"
    with connection.cursor() as cursor:
        version = tuple(map(int, cursor.execute("SELECT sqlite_version()").fetchone()[0].split(".")))
    assert connection.get_database_version() == version
    assert connection.features.supports_aggregate_order_by_clause == (version >= (3, 44))
    with mock.patch.dict(connection.settings_dict, CONN_HEALTH_CHECKS=True, CONN_MAX_AGE=None):
        connection.close()
        assert names() == [] and connection.is_usable()
        connection.connection.close()
        assert not connection.is_usable()
        close_old_connections()
        assert names() == []


def asynchronous():
    async def use():
        await asyncio.gather(*(Item.objects.acreate(name=name) for name in "abc"))
        return sorted([item.name async for item in Item.objects.aiterator()])
    assert asyncio.run(use()) == ["a", "b", "c"]


def fork():
    """Parent and child inherit one open connection and one idle socket, and use both at the same time."""
    in_thread(names)
    child = os.fork()
    for n in range(20):
        name = "%d-%d" % (child, n)
        Item.objects.create(name=name)
        assert in_thread(lambda: Item.objects.get(name=name).name) == name
    if child == 0:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0 and len(names()) == 40


def survives_a_failover():
    item, committed = Item.objects.create(name="honey", stock=5), []
    with transaction.atomic():
        item = Item.objects.select_for_update().get(pk=item.pk)
        sale = Sale.objects.create(item=item)
        with transaction.atomic():
            Item.objects.update(stock=F("stock") - 1)
            ask_scenario("kill the master")
            Sale.objects.filter(pk=sale.pk).update(is_paid=True)
        transaction.on_commit(lambda: committed.append(True))
    assert list(Sale.objects.values_list("pk", "is_paid", "item__stock")) == [(sale.pk, True, 4)]
    assert committed == [True]


def reports_a_lost_transaction():
    item, committed = Item.objects.create(name="honey", stock=5), []
    with raises(grizzlydb.TransactionLost) as caught, transaction.atomic():
        transaction.on_commit(lambda: committed.append(True))
        Sale.objects.create(item=Item.objects.get(pk=item.pk))
        with transaction.atomic():
            ask_scenario("kill the master and change the stock")
            Item.objects.update(stock=4)
    assert isinstance(caught.exception, OperationalError)
    assert (committed, Sale.objects.count(), Item.objects.get().stock) == ([], 0, 100)


def reports_an_expired_migration():
    """The scenario passes a short query.timeout_max_ms."""
    def write_until(is_over):
        with contextlib.closing(connection):
            while not is_over:
                with contextlib.suppress(OperationalError):  # It waits for as long as the migration may work.
                    Item.objects.update(stock=1)

    Item.objects.create(name="honey")
    is_over = []
    with concurrent.futures.ThreadPoolExecutor(1) as thread, contextlib.ExitStack() as cleanup:
        cleanup.callback(is_over.append, True)
        with raises(grizzlydb.TransactionLost) as caught, connection.schema_editor() as editor:
            editor.execute("ALTER TABLE shop_item ADD extra")
            writes = thread.submit(write_until, is_over)
            while True:
                Item.objects.update(stock=2)
    writes.result()
    assert "query.timeout_max_ms" in str(caught.exception) and not connection.in_atomic_block
    assert connection.cursor().execute("PRAGMA foreign_keys").fetchall() == [(1,)]


def reports_an_unknown_outcome():
    """From the COMMIT on, requests arrive but responses do not. The scenario passes a short timeout."""
    committed = []
    with contextlib.ExitStack() as outage, raises(grizzlydb.OutcomeUnknown) as caught, transaction.atomic():
        Item.objects.create(name="honey")
        transaction.on_commit(lambda: committed.append(True))
        outage.enter_context(mock.patch.object(socket.socket, "recv", side_effect=ConnectionResetError))
    assert isinstance(caught.exception, OperationalError) and committed == []
    assert names() in ([], ["honey"])


if __name__ == "__main__":
    for check in sys.argv[1:]:
        Item.objects.all().delete()
        globals()[check]()
