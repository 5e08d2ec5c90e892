from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True
    operations = [
        migrations.CreateModel("Item", [
            ("id", models.BigAutoField(primary_key=True, auto_created=True, serialize=False, verbose_name="ID")),
            ("name", models.CharField(max_length=40)),
            ("price", models.DecimalField(max_digits=8, decimal_places=2, default=0)),
            ("stock", models.PositiveIntegerField(default=0)),
            ("details", models.JSONField(default=dict)),
            ("picture", models.BinaryField(null=True)),
        ]),
        migrations.CreateModel("Sale", [
            ("id", models.BigAutoField(primary_key=True, auto_created=True, serialize=False, verbose_name="ID")),
            ("item", models.ForeignKey("shop.Item", on_delete=models.CASCADE)),
            ("at", models.DateTimeField(null=True)),
            ("is_paid", models.BooleanField(default=False)),
        ]),
    ]
