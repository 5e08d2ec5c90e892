"""A site with a large table. Its first argument has the path and ATOMIC_REQUESTS as JSON. With the name of a task and a
number of rows as further arguments, it runs that task instead of serving."""
import contextlib
import json
import os
import sys
import time

import django
import visitors
from django.conf import settings
from django.db import connection, models, transaction
from django.http import HttpRequest, HttpResponse
from django.test import Client
from django.urls import path

AUTHORS = 20
MODERATOR = AUTHORS + 1
TIMEOUT_S = 300  # A new post can wait for a whole task, which is slow under a sanitizer.
OPTIONS = json.loads(sys.argv[1])

settings.configure(
    DATABASES={"default": {"ENGINE": "grizzlydb.django", "HOST": os.environ["GRIZZLY_URL"] + OPTIONS["path"],
                           "ATOMIC_REQUESTS": OPTIONS["is_atomic"], "OPTIONS": {"timeout": TIMEOUT_S}}},
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], SECRET_KEY="only for tests",
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True)
django.setup()


class ForumModel(models.Model):
    class Meta:
        abstract = True
        app_label = "forum"


class Author(ForumModel):
    visits = models.IntegerField(default=0)


class Post(ForumModel):
    author = models.ForeignKey(Author, on_delete=models.CASCADE)
    visit = models.IntegerField(null=True)
    score = models.IntegerField(default=0, db_index=True)


class Visit(ForumModel):
    author = models.ForeignKey(Author, on_delete=models.CASCADE)
    number = models.IntegerField()


def log_in(request: HttpRequest, number: int) -> HttpResponse:
    author = Author.objects.get(pk=1 + number % AUTHORS)
    Visit.objects.create(author=author, number=number)
    Author.objects.filter(pk=author.pk).update(visits=models.F("visits") + 1)
    return HttpResponse()


def post(request: HttpRequest, number: int) -> HttpResponse:
    return HttpResponse(Post.objects.create(author_id=1 + number % AUTHORS, visit=number).pk)


urlpatterns = [path("log-in/<int:number>", log_in), path("post/<int:number>", post)]


def visit(client: Client, number: int) -> None:
    time.sleep(0.05)  # The visitors leave most of the CPU to the task.
    client.post(f"/log-in/{number}")
    if number % 8 == 0:
        key = int(client.post(f"/post/{number}").content)
        assert Post.objects.get(pk=key).visit == number


def bulk_create(rows: int) -> None:
    posts = Post.objects.bulk_create(Post(author_id=1 + i % AUTHORS, score=i * 7919 % rows) for i in range(rows))
    assert len({created.pk for created in posts}) == rows


def update(rows: int) -> None:
    for _ in range(4):  # On a fast machine, a COMMIT that repeats one of these is no long write.
        assert Post.objects.filter(visit=None).update(score=models.F("score") + 1) == rows


def delete(rows: int) -> None:
    assert Post.objects.filter(visit=None, score__gt=0).delete()[0] == rows


def run_task(name: str, rows: int) -> None:
    with transaction.atomic() if OPTIONS["is_atomic"] else contextlib.nullcontext():
        Author.objects.get(pk=MODERATOR)  # A view first looks up its user.
        {"bulk_create": bulk_create, "update": update, "delete": delete}[name](rows)


def create_tables() -> None:
    with connection.schema_editor() as editor:
        for model in Author, Post, Visit:
            editor.create_model(model)
    Author.objects.bulk_create(Author() for _ in range(MODERATOR))


if __name__ == "__main__":
    if len(sys.argv) > 2:
        run_task(sys.argv[2], int(sys.argv[3]))
    else:
        create_tables()
        visitors.run(visit)
