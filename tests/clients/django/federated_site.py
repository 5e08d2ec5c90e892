"""Serves pages that join two clusters, for a scenario that kills their masters."""
import sales
import visitors
from django.db import transaction
from django.db.models import F, OuterRef, Subquery
from django.http import HttpResponse
from django.urls import path

sales.set_up()

from sales.models import Customer, Order  # noqa: E402

NAMES = {1: "Bo", 2: "Ursa", 3: "Kuma"}  # Each customer's discount equals the key.


def receipt(request, number):
    order = Order.objects.select_related("customer").get(pk=number)
    return HttpResponse(f"{order.customer.name} pays {order.total}")


@transaction.atomic
def buy(request, number):
    Order.objects.create(pk=number, customer=Customer.objects.get(name=request.POST["name"]), total=100)
    discount = Customer.objects.filter(pk=OuterRef("customer")).values("discount")
    Order.objects.filter(pk=number).update(total=F("total") - Subquery(discount))
    return receipt(request, number)


urlpatterns = [path("buy/<int:number>", buy), path("receipt/<int:number>", receipt)]


def visit(client, number):
    key = 1 + number % len(NAMES)
    for page in client.post(f"/buy/{number}", {"name": NAMES[key]}), client.get(f"/receipt/{number}"):
        assert page.content.decode() == f"{NAMES[key]} pays {100 - key}", page.content


visitors.run(visit)
