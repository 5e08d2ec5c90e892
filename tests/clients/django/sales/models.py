from django.db import models


class Customer(models.Model):
    name = models.TextField(unique=True)
    discount = models.IntegerField(default=0)
    joined = models.DateTimeField(null=True)
    is_active = models.BooleanField(default=True)
    profile = models.JSONField(default=dict)

    class Meta:
        managed = False
        db_table = "crm:8080@customer"


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.DO_NOTHING, db_constraint=False)
    total = models.IntegerField()
