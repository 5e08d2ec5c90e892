"""A shop whose pages lock and change several rows. Its argument is the database's OPTIONS, and any path."""
import json
import os
import sys

import django
import visitors
from django.conf import settings
from django.db import connection, models, transaction
from django.http import HttpRequest, HttpResponse
from django.test import Client
from django.urls import path

CUSTOMERS, PRODUCTS = 11, 3
OPTIONS = json.loads(sys.argv[1])
os.environ["GRIZZLY_URL"] += OPTIONS.pop("path", "")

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


def visit(client: Client, number: int) -> None:
    client.post(f"/order/{number}")
    client.get(f"/receipt/{number}")


create_tables()
visitors.run(visit)
