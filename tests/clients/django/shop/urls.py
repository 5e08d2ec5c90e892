from django.http import HttpResponse
from django.urls import path

from shop.models import Item


def add(request, name):
    Item.objects.create(name=name)
    if name == "broken":
        raise ValueError("this view fails after its write")
    return HttpResponse(str(Item.objects.count()))


urlpatterns = [path("add/<name>", add)]
