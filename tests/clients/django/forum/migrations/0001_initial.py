"""Partitions its tables. It runs early, so that Django's own migrations rebuild the reference table auth_user."""
from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True
    dependencies = [("auth", "0001_initial")]
    run_before = [("auth", "0002_alter_permission_name_max_length")]
    operations = [
        migrations.CreateModel("Topic", [
            ("id", models.BigAutoField(primary_key=True, auto_created=True, serialize=False, verbose_name="ID")),
            ("title", models.CharField(max_length=40)),
        ]),
        migrations.CreateModel("Post", [
            ("id", models.BigAutoField(primary_key=True, auto_created=True, serialize=False, verbose_name="ID")),
            ("topic", models.ForeignKey("forum.Topic", on_delete=models.CASCADE)),
            ("author", models.ForeignKey("auth.User", on_delete=models.CASCADE)),
            ("text", models.CharField(max_length=100)),
        ]),
        migrations.RunSQL(["ALTER TABLE auth_user COPY TO ALL PARTITIONS",
                           "ALTER TABLE forum_topic PARTITION BY (id)",
                           "ALTER TABLE forum_post PARTITION BY (topic_id)"], migrations.RunSQL.noop),
    ]
