from django.conf import settings
from django.db import models


class Topic(models.Model):
    title = models.CharField(max_length=80)
    post_count = models.IntegerField(default=0)


class Post(models.Model):
    thread = models.ForeignKey(Topic, on_delete=models.CASCADE)
    author = models.ForeignKey(settings.AUTH_USER_MODEL, on_delete=models.CASCADE)
    text = models.CharField(max_length=200)

    class Meta:
        unique_together = [("thread", "text")]
