"""Migrates and uses an empty group of two partitions. For each failover, it prints the partition's number, and waits
until the scenario has killed that master and replied."""
import io
import sys
from unittest import TestCase

import django
from django.core.management import call_command
from django.db import connection, transaction
from django.db.models import Count, F, Sum
from django.test import Client

import grizzlydb

django.setup()

from django.contrib.auth.models import User  # noqa: E402

from forum.models import Post, Topic  # noqa: E402

KEYS = {"auth_user": None, "forum_topic": "id", "forum_post": "thread_id"}


def select(sql, *params):
    with connection.cursor() as cursor:
        cursor.execute(sql, params)
        return cursor.fetchall()


def keys():
    return dict(select("SELECT name, key FROM _grizzly_tables"))


def rows():
    return [select("SELECT id, title FROM forum_topic ORDER BY id"),
            select("SELECT id, %s, author_id, text FROM forum_post ORDER BY id" % keys()["forum_post"]),
            select("SELECT id, username FROM auth_user ORDER BY id")]


def migrate(*target):
    call_command("migrate", *target, stdout=io.StringIO())


def fail_over(partition):
    print(partition, flush=True)
    assert sys.stdin.readline()


def topics_of_both_partitions():
    found = {select("EXPLAIN PARTITIONS SELECT * FROM forum_topic WHERE id = %s", topic.pk)[0][1]: topic
             for topic in Topic.objects.all()}
    return found["1"], found["2"]


def reply(topic, author, text):
    Topic.objects.filter(pk=topic.pk).update(post_count=F("post_count") + 1)
    return Post.objects.create(thread=topic, author=author, text=text)


def assert_counts(total):
    assert Topic.objects.aggregate(sum=Sum("post_count")) == {"sum": total}
    assert not Topic.objects.annotate(count=Count("post")).exclude(count=F("post_count")).exists()


def fill(author):
    topics = Topic.objects.bulk_create(Topic(pk=n, title=str(n), post_count=3) for n in range(1, 11))
    topics.append(Topic.objects.create(title="generated", post_count=3))
    posts = Post.objects.bulk_create(Post(thread=topic, author=author, text="%s/%d" % (topic.title, n))
                                     for n in range(3) for topic in topics)
    assert {post.pk: post.text for post in posts} == dict(Post.objects.values_list("pk", "text"))
    assert_counts(33)


def use_the_admin(author):
    client, topic = Client(), Topic.objects.create(title="admin", post_count=1)
    client.force_login(author)
    form = {"thread": topic.pk, "author": author.pk, "text": "draft"}
    assert client.post("/admin/forum/post/add/", form).status_code == 302
    post = topic.post_set.get()
    assert client.post("/admin/forum/post/%d/change/" % post.pk, {**form, "text": "final"}).status_code == 302
    assert b">final<" in client.get("/admin/forum/post/?q=fin").content
    assert client.post("/admin/forum/topic/%d/delete/" % topic.pk, {"post": "yes"}).status_code == 302
    assert not Post.objects.filter(pk=post.pk).exists() and author.logentry_set.count() == 3


def write_through_failovers(author):
    """Partition 1 has the connection. The driver replays a transaction if that master dies, but a group then generates
    other ids."""
    first, second = topics_of_both_partitions()
    with transaction.atomic():
        posts = [reply(topic, author, "before") for topic in (first, second)]
        fail_over(2)
        posts.append(reply(second, author, "after"))
    assert [Post.objects.get(pk=post.pk).text for post in posts] == ["before", "before", "after"]

    with TestCase().assertRaises(grizzlydb.TransactionLost), transaction.atomic():
        reply(second, author, "lost")
        fail_over(1)
        reply(first, author, "lost")
    with transaction.atomic():
        reply(second, author, "lost")
        reply(first, author, "lost")
    assert_counts(38)


def rebuild_through_failovers():
    """A master dies while the copy of a partitioned table has its rows, and the table is gone."""
    before, partitions = rows(), [2, 1]

    def fail_over_before_rename(execute, sql, *more):
        if partitions and sql.startswith('ALTER TABLE "new__forum_'):
            fail_over(partitions.pop())
        return execute(sql, *more)

    with connection.execute_wrapper(fail_over_before_rename):
        migrate("forum", "0001")
    assert not partitions and (keys(), rows()) == ({**KEYS, "forum_post": "topic_id"}, before)
    migrate("auth", "0007")
    migrate()
    assert (keys(), rows()) == (KEYS, before)
    assert_counts(38)


def main():
    migrate()
    call_command("makemigrations", "forum", "--check", "--dry-run", stdout=io.StringIO())
    assert keys() == KEYS
    author = User.objects.create_superuser("aino")
    fill(author)
    use_the_admin(author)
    write_through_failovers(author)
    rebuild_through_failovers()
    author.delete()
    assert not Post.objects.exists()
    for application in ("contenttypes", "sessions", "sites"):
        migrate(application, "zero")
    assert keys() == {}


if __name__ == "__main__":
    main()
