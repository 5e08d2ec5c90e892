"""Rebuilds both partitioned tables, runs Python between the rebuilds, and renames a partition key."""
from django.db import migrations, models


def count_posts(apps, schema_editor):
    for topic in apps.get_model("forum", "Topic").objects.annotate(count=models.Count("post")):
        topic.post_count = topic.count
        topic.save()


class Migration(migrations.Migration):
    dependencies = [("forum", "0001_initial")]
    operations = [
        migrations.AddField("Topic", "post_count", models.IntegerField(default=0)),
        migrations.RunPython(count_posts, migrations.RunPython.noop),
        migrations.AlterField("Topic", "title", models.CharField(max_length=80)),
        migrations.RenameField("Post", "topic", "thread"),
        migrations.AlterUniqueTogether("Post", {("thread", "text")}),
        migrations.AlterField("Post", "text", models.CharField(max_length=200)),
    ]
