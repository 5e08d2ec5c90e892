from django.db import models


class Item(models.Model):
    name = models.CharField(max_length=80, unique=True)
    price = models.DecimalField(max_digits=8, decimal_places=2, default=0)
    stock = models.PositiveIntegerField(default=0)
    details = models.JSONField(default=dict)
    picture = models.BinaryField(null=True)
    slug = models.CharField(max_length=80, default="")


class Sale(models.Model):
    item = models.ForeignKey(Item, on_delete=models.CASCADE)
    at = models.DateTimeField(null=True)
    is_paid = models.BooleanField(default=False)
