from django.apps.registry import Apps
from django.db import migrations


def add_events(apps: Apps, schema_editor: object) -> None:
    events = apps.get_model("tickets", "Event").objects
    events.get_or_create(id=1, defaults={"title": "Salmon run", "seats_left": 10})
    events.get_or_create(id=2, defaults={"title": "Honey tasting", "seats_left": 500})


class Migration(migrations.Migration):
    dependencies = [("tickets", "0001_initial")]

    operations = [migrations.RunPython(add_events, migrations.RunPython.noop)]
