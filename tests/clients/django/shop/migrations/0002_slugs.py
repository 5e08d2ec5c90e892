"""Rebuilds a table that another one refers to, and runs Python between the two rebuilds."""
from django.db import migrations, models
from django.utils.text import slugify


def fill_slugs(apps, schema_editor):
    for item in apps.get_model("shop", "Item").objects.using(schema_editor.connection.alias).iterator():
        item.slug = slugify(item.name)
        item.save()


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AddField("Item", "slug", models.CharField(max_length=80, default="")),
        migrations.RunPython(fill_slugs, migrations.RunPython.noop),
        migrations.AlterField("Item", "name", models.CharField(max_length=80, unique=True)),
    ]
