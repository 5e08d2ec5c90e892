"""A shop that serves requests in several threads, and never retries one. Its argument is the database's OPTIONS.

For each line of input, it prints a line once more requests have ended. At the end it prints its orders and errors.
"""
import concurrent.futures
import datetime
import itertools
import json
import sys
import threading
import traceback

import django
from django.conf import settings
from django.db import Error, connection, models, transaction
from django.http import HttpRequest, HttpResponse
from django.test import Client
from django.urls import path

THREADS, CUSTOMERS, PRODUCTS = 4, 11, 3
OPTIONS = json.loads(sys.argv[1])

settings.configure(
    DATABASES={"default": {"ENGINE": "grizzlydb.django", "ATOMIC_REQUESTS": True, "OPTIONS": OPTIONS}},
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], SECRET_KEY="only for tests",
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True)
django.setup()


class ShopModel(models.Model):
    class Meta:
        abstract = True
        app_label = "shop"


class Product(ShopModel):
    sold = models.IntegerField(default=0)


class Customer(ShopModel):
    orders = models.IntegerField(default=0)


class Order(ShopModel):
    customer = models.ForeignKey(Customer, on_delete=models.CASCADE)
    number = models.IntegerField()


def get_for_update(model: type[models.Model], key: int) -> models.Model:
    """Without an isolation level, the site relies on serializable transactions."""
    return (model.objects.select_for_update() if OPTIONS else model.objects).get(pk=key)


def order(request: HttpRequest, number: int) -> HttpResponse:
    with transaction.atomic():
        customer = get_for_update(Customer, 1 + number % CUSTOMERS)
        customer.orders += 1
        customer.save()
        Order.objects.create(customer=customer, number=number)
    product = get_for_update(Product, 1 + number % PRODUCTS)
    product.sold += 1
    product.save()
    return HttpResponse()


def receipt(request: HttpRequest, number: int) -> HttpResponse:
    return HttpResponse(Order.objects.get(customer=1 + number % CUSTOMERS, number=number).pk)


urlpatterns = [path("order/<int:number>", order), path("receipt/<int:number>", receipt)]


def create_tables() -> None:
    with connection.schema_editor() as editor:
        for model in Product, Customer, Order:
            editor.create_model(model)
    Product.objects.bulk_create(Product() for _ in range(PRODUCTS))
    Customer.objects.bulk_create(Customer() for _ in range(CUSTOMERS))


def main() -> None:
    orders: list[int] = []
    errors: list[str] = []
    numbers, stopping, served = itertools.count(), threading.Event(), threading.Event()

    def visit() -> None:
        client = Client()
        while not stopping.is_set():
            number = next(numbers)
            try:
                client.post(f"/order/{number}")
                orders.append(number)
                client.get(f"/receipt/{number}")
            except (Error, Order.DoesNotExist):
                errors.append(f"{datetime.datetime.now(datetime.timezone.utc):%T.%f} {traceback.format_exc()}")
            served.set()

    create_tables()
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        visitors = [pool.submit(visit) for _ in range(THREADS)]
        for _ in sys.stdin:
            for _ in range(3 * THREADS):
                served.clear()
                served.wait()
            print("served", flush=True)
        stopping.set()
    for visitor in visitors:
        visitor.result()
    print(json.dumps({"orders": sorted(orders), "errors": errors}))


main()
