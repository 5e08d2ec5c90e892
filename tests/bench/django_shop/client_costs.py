"""The client's CPU time for one call of the ORM, outside a transaction."""
import time

from django_shop.data import PRODUCTS
from django_shop.models import Product, Review

WARM_UP_CALLS = 100


def get(number):
    Product.objects.get(pk=1 + number % PRODUCTS)


def create(number):
    Review.objects.create(product_id=1, customer_id=1, text="review %d" % number)


def cpu_us(calls):
    figures = {}
    for action in get, create:
        for number in range(WARM_UP_CALLS):
            action(number)
        began = time.process_time()
        for number in range(calls):
            action(number)
        figures[action.__name__] = 1e6 * (time.process_time() - began) / calls
    return figures
