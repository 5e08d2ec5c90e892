"""Fills the shop, and checks its rows after a measurement."""
from django.core.management import call_command
from django.db import connection
from django.db.models import Count, F, Sum

from django_shop.models import Category, Customer, Order, Product, Review

CATEGORIES, PRODUCTS, CUSTOMERS, REVIEWS = 100, 5000, 2000, 15000
FIRST_STOCK, BATCH = 1000000, 200


def fill():
    call_command("migrate", run_syncdb=True, verbosity=0)
    Category.objects.bulk_create(Category(id=i, name="category %d" % i) for i in range(1, CATEGORIES + 1))
    Customer.objects.bulk_create((Customer(id=i, name="customer %d" % i) for i in range(1, CUSTOMERS + 1)), BATCH)
    Product.objects.bulk_create((Product(id=i, category_id=1 + i % CATEGORIES, name="product %d" % i,
                                         description="d" * 200, price=100 + i % 900, stock=FIRST_STOCK)
                                 for i in range(1, PRODUCTS + 1)), BATCH)
    Review.objects.bulk_create((Review(product_id=1 + i % PRODUCTS, customer_id=1 + i % CUSTOMERS, text="r" * 100)
                                for i in range(REVIEWS)), BATCH)
    with connection.cursor() as cursor:
        for model in Category, Customer, Product, Review:
            cursor.execute("ANALYZE " + model._meta.db_table)


def broken_conditions(checkouts):
    """`checkouts` is the number of those that were acknowledged."""
    conditions = {
        "each acknowledged checkout has one order": Order.objects.count() == checkouts,
        "a product's stock has lost what was sold":
            not Product.objects.annotate(sold=Count("line")).exclude(stock=FIRST_STOCK - F("sold")).exists(),
        "an order's total is that of its lines":
            not Order.objects.annotate(due=Sum("line__price", default=0)).exclude(total=F("due")).exists(),
        "a customer has spent the total of the orders":
            not Customer.objects.annotate(due=Sum("order__total", default=0)).exclude(spent=F("due")).exists(),
    }
    return [name for name, holds in conditions.items() if not holds]
