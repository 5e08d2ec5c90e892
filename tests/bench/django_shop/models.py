"""The shop's tables. Amounts are in cents."""
from django.db import models


class Category(models.Model):
    name = models.CharField(max_length=50)


class Product(models.Model):
    category = models.ForeignKey(Category, models.CASCADE)
    name = models.CharField(max_length=100)
    description = models.TextField()
    price = models.IntegerField()
    stock = models.IntegerField()


class Customer(models.Model):
    name = models.CharField(max_length=100)
    spent = models.BigIntegerField(default=0)


class Review(models.Model):
    product = models.ForeignKey(Product, models.CASCADE)
    customer = models.ForeignKey(Customer, models.CASCADE)
    text = models.TextField()


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.CASCADE)
    created = models.DateTimeField(auto_now_add=True)
    total = models.IntegerField()


class Line(models.Model):
    order = models.ForeignKey(Order, models.CASCADE)
    product = models.ForeignKey(Product, models.CASCADE)
    price = models.IntegerField()


class Big(models.Model):
    """The table for large reads, which the benchmark creates with SQL."""
    name = models.TextField()

    class Meta:
        managed = False
        db_table = "big"
