"""The shop's views. Like an application's, they load whole rows, and have no retry loop."""
from django.core.paginator import Paginator
from django.db.models import F
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.template import engines
from django.urls import path

from django_shop.models import Category, Customer, Line, Order, Product

PAGE = 10
template = engines["django"].from_string
CATEGORY = template("<h1>{{ category.name }}</h1>{{ page.paginator.count }} products"
                    "{% for product in page %}<p>{{ product.name }}: {{ product.price }}{% endfor %}")
PRODUCT = template("<h1>{{ product.category.name }}: {{ product.name }}</h1>{{ product.description }}"
                   "<p>{{ product.stock }} in stock"
                   "{% for review in reviews %}<p>{{ review.customer.name }}: {{ review.text }}{% endfor %}")
ORDERS = template("<h1>{{ customer.name }}</h1>"
                  "{% for order in orders %}<p>{{ order.created }}: {{ order.total }}{% endfor %}")


def list_products(request, category_id, number):
    category = get_object_or_404(Category, pk=category_id)
    page = Paginator(category.product_set.order_by("id"), PAGE).page(number)
    return HttpResponse(CATEGORY.render({"category": category, "page": page}))


def show_product(request, product_id):
    product = get_object_or_404(Product.objects.select_related("category"), pk=product_id)
    reviews = product.review_set.select_related("customer").order_by("-id")[:PAGE]
    return HttpResponse(PRODUCT.render({"product": product, "reviews": reviews}))


def list_orders(request, customer_id):
    customer = get_object_or_404(Customer, pk=customer_id)
    return HttpResponse(ORDERS.render({"customer": customer, "orders": customer.order_set.order_by("-id")[:PAGE]}))


def check_out(request, customer_id):
    """Only PostgreSQL receives FOR UPDATE. The products are locked in the order of their keys, to avoid deadlocks."""
    customer = get_object_or_404(Customer, pk=customer_id)
    products = list(Product.objects.select_for_update().filter(pk__in=request.GET.getlist("product")).order_by("id"))
    order = Order.objects.create(customer=customer, total=sum(product.price for product in products))
    for product in products:
        product.stock -= 1
        product.save(update_fields=["stock"])
        Line.objects.create(order=order, product=product, price=product.price)
    Customer.objects.filter(pk=customer.pk).update(spent=F("spent") + order.total)
    return HttpResponse(str(order.pk))


urlpatterns = [
    path("categories/<int:category_id>/<int:number>", list_products),
    path("products/<int:product_id>", show_product),
    path("customers/<int:customer_id>/orders", list_orders),
    path("customers/<int:customer_id>/checkout", check_out),
]
