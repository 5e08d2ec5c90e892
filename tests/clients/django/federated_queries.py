"""Django's ORM on a model of a remote table."""
import datetime
import unittest

import sales
from django.db import IntegrityError, OperationalError, transaction
from django.db.models import Count, Exists, F, OuterRef, StdDev, Subquery, Sum
from django.db.models.functions import Reverse, TruncYear

sales.set_up()

from sales.models import Customer, Order  # noqa: E402

UTC = datetime.timezone.utc
customers, orders = Customer.objects.order_by("id"), Order.objects.order_by("id")


def column(queryset, expression):
    return list(queryset.values_list(expression, flat=True))


class WithOrders(unittest.TestCase):
    def setUp(self):
        orders.delete()
        orders.bulk_create(Order(customer_id=key, total=total) for key, total in ((1, 10), (2, 20), (1, 30)))


class Reads(WithOrders):
    def test_fields_keep_their_types(self):
        for bo in customers.get(name="Bo"), orders.select_related("customer").first().customer:
            self.assertEqual((bo.pk, bo.joined, bo.profile),
                             (1, datetime.datetime(2020, 5, 1, 12, tzinfo=UTC), {"likes": "honey"}))
            self.assertIs(bo.is_active, True)

    def test_related_objects(self):
        for queryset in orders.all(), orders.select_related("customer"), orders.prefetch_related("customer"):
            self.assertEqual([order.customer.name for order in queryset], ["Bo", "Ursa", "Bo"])
        self.assertEqual([len(c.order_set.all()) for c in customers.prefetch_related("order_set")], [2, 1, 0])
        self.assertEqual(list(customers.values_list("name", "order__total")[2:4]), [("Ursa", 20), ("Kuma", None)])

    def test_subqueries(self):
        buyer = customers.filter(pk=OuterRef("customer"))
        self.assertEqual(column(orders.filter(customer__in=customers.filter(discount__gt=1)), "total"), [20])
        self.assertEqual(column(orders, Subquery(buyer.values("name")[:1])), ["Bo", "Ursa", "Bo"])
        self.assertEqual(column(orders.filter(Exists(buyer.filter(is_active=True))), "total"), [10, 30])
        self.assertEqual(column(customers.exclude(order__total__gt=0), "name"), ["Kuma"])

    def test_aggregates(self):
        self.assertEqual(customers.aggregate(n=Count("*"), sum=Sum("discount")), {"n": 3, "sum": 6})
        self.assertEqual(column(customers.annotate(spent=Sum("order__total")), "spent"), [40, 20, None])
        self.assertEqual(customers.filter(order__total__gt=0).distinct().count(), 2)

    def test_djangos_own_functions(self):
        for lookup, value in ("name__iregex", "^u"), ("joined__month", 7), ("profile__likes", "ants"):
            self.assertEqual(column(customers.filter(**{lookup: value}), Reverse("name")), ["asrU"])
            self.assertEqual(column(orders.filter(**{"customer__" + lookup: value}), TruncYear("customer__joined")),
                             [datetime.datetime(2021, 1, 1, tzinfo=UTC)])
        self.assertEqual(orders.filter(total__lt=30).aggregate(s=StdDev("customer__discount")), {"s": 0.5})

    def test_local_writes_read_remote_rows(self):
        discount = Subquery(customers.filter(pk=OuterRef("customer")).values("discount"))
        self.assertEqual(orders.update(total=F("total") - discount), 3)
        self.assertEqual(orders.filter(customer__name="Bo").update(total=F("total") * 2), 2)
        self.assertEqual(orders.filter(customer__is_active=False).delete()[0], 1)
        self.assertEqual(column(orders, "total"), [18, 58])


class ReadsInTransaction(Reads):
    def setUp(self):
        super().setUp()
        self.enterContext(transaction.atomic())


class ReadsOfUncommittedOrders(Reads):
    def setUp(self):
        orders.delete()
        self.enterContext(transaction.atomic())
        super().setUp()

    def test_a_savepoint_undoes_a_write_that_read_remote_rows(self):
        with transaction.atomic():
            self.assertEqual(orders.filter(customer__name="Bo").delete()[0], 2)
            transaction.set_rollback(True)
        self.assertEqual(column(orders, "customer__name"), ["Bo", "Ursa", "Bo"])

    def test_locked_rows_prefetch_remote_ones(self):
        self.assertEqual(orders.select_for_update().prefetch_related("customer").first().customer.name, "Bo")
        join = orders.select_for_update().select_related("customer")
        self.assertRaisesRegex(OperationalError, "other cluster", join.first)


class RemoteWrites(WithOrders):
    def test_single_statements_work(self):
        cub = customers.create(name="Cub")
        self.assertEqual(cub.pk, customers.get(name="Cub").pk)
        cub.discount = 5
        cub.save()
        self.assertEqual(customers.filter(name="Cub").update(discount=F("discount") + 1), 1)
        cub.refresh_from_db()
        self.assertEqual(cub.discount, 6)
        self.assertRaises(IntegrityError, customers.create, name="Cub")
        self.assertEqual(cub.delete()[0], 1)
        self.assertEqual(customers.count(), 3)

    def test_methods_that_begin_a_transaction_are_refused(self):
        before = list(customers.values())
        for write in (transaction.atomic(Customer(name="Cub").save), customers.delete,
                      lambda: customers.get_or_create(name="Cub"),
                      lambda: customers.update_or_create(name="Bo", defaults={"discount": 9}),
                      lambda: customers.bulk_create([Customer(name="Cub"), Customer(pk=9, name="Yogi")]),
                      lambda: customers.bulk_update([Customer(pk=1, name="Cub")], ["name"])):
            self.assertRaisesRegex(OperationalError, "other cluster", write)
        self.assertEqual(list(customers.values()), before)


unittest.main(argv=["federated_queries"])
