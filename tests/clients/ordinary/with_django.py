"""Django's queries of ordinary models. It prints their statements; see test_plain_orms.py."""
import datetime
import json

import django
from django.apps import AppConfig
from django.conf import settings
from django.core.paginator import Paginator
from django.db import connection, models
from django.db.models import Avg, Case, Count, Exists, F, Max, OuterRef, Prefetch, Q, Subquery, Sum, Value, When
from django.db.models.functions import Coalesce, Concat, Length, Lower, TruncMonth


class Shop(AppConfig):
    name, label = "__main__", "shop"


settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django"}}, USE_TZ=True, INSTALLED_APPS=["__main__.Shop"],
                   DEFAULT_AUTO_FIELD="django.db.models.BigAutoField")
django.setup()
DAY = datetime.datetime(2024, 3, 1, tzinfo=datetime.timezone.utc)


class Author(models.Model):
    name = models.CharField(max_length=50)
    is_active = models.BooleanField(default=True)
    profile = models.JSONField(default=dict)


class Tag(models.Model):
    name = models.SlugField()


class Book(models.Model):
    author = models.ForeignKey(Author, models.CASCADE)
    editor = models.ForeignKey(Author, models.SET_NULL, null=True, related_name="edited")
    tags = models.ManyToManyField(Tag)
    title = models.TextField()
    price = models.DecimalField(max_digits=6, decimal_places=2)
    published = models.DateTimeField()


def fill():
    with connection.schema_editor() as editor:
        for model in Author, Tag, Book:
            editor.create_model(model)
    people = Author.objects.bulk_create(Author(name="author %d" % i, profile={"age": i}) for i in range(6))
    tags = Tag.objects.bulk_create(Tag(name="tag%d" % i) for i in range(3))
    for i in range(12):
        Book.objects.create(author=people[i % 5], editor=people[i % 2] if i % 3 else None, title="book %d" % i,
                            price=i, published=DAY + datetime.timedelta(10 * i)).tags.set(tags[:i % 4])


def read(authors, books):
    own = books.filter(author=OuterRef("pk"))
    for queryset in (
            books.filter(Q(title__icontains="1") | Q(author__name__startswith="a"), price__range=(1, 9)),
            books.filter(author__is_active=True, published__year=2024, published__month__gt=3).exclude(editor=None),
            books.filter(author__profile__age__gte=1, author__name__iexact="Author 2"),
            books.filter(author__profile__has_key="age", title__regex="^b", published__date__gt=DAY.date()),
            books.filter(tags__name__in=["tag0", "tag1"]).distinct(), books.exclude(tags__name="tag1"),
            books.filter(author__in=authors.filter(is_active=True)[:3]),
            books.select_related("author", "editor").order_by("-published", "id")[2:7],
            books.select_related("author").filter(id__gt=4)[:5],
            books.order_by(F("editor__name").desc(nulls_last=True), Lower("title")),
            books.prefetch_related("tags", "author"),
            authors.prefetch_related(Prefetch("book_set", books.select_related("editor"))),
            authors.annotate(n=Count("book", distinct=True), total=Sum("book__price", default=0)).filter(n__gt=1),
            authors.annotate(n=Count("book", filter=Q(book__price__gt=3))).order_by("-n", "id")[:3],
            authors.annotate(last=Subquery(own.order_by("-published").values("title")[:1])),
            authors.filter(~Exists(own.filter(price__gt=9))),
            books.annotate(by=Concat(Coalesce("editor__name", "author__name"), Value("!")), n=Length("title"),
                           kind=Case(When(price__gt=5, then=Value("dear")), default=Value("cheap"))),
            books.values("author__name", month=TruncMonth("published")).annotate(n=Count("*")).order_by("month")):
        assert list(queryset)
    joined = books.filter(author__is_active=True)
    assert joined.exists() and joined.first() and joined.last() and joined.latest("published")
    assert joined[2:7].count() == 5 and joined.distinct().count() == 12 and joined.in_bulk([1, 2])
    assert len(Paginator(joined.annotate(n=Count("tags")), 5).page(2)) == 5
    assert joined.aggregate(Avg("price"), Max("author__name")) and joined[:5].aggregate(Sum("price"))
    assert authors.annotate(n=Count("book")).aggregate(Avg("n"))


def write(authors, books):
    assert books.filter(author__name="author 1").update(price=F("price") + 1)
    assert authors.update(is_active=Exists(books.filter(author=OuterRef("pk"))))
    assert books.bulk_update(books[:3], ["title", "price"])
    assert books.filter(tags__name="tag2").delete()[0] and authors.filter(book__price=0).delete()[0]


def record(execute, sql, params, many, context):
    print(json.dumps([sql % (("?",) * len(params or ())), params], default=str))
    return execute(sql, params, many, context)


fill()
with connection.execute_wrapper(record):
    for step in read, write:
        step(Author.objects.order_by("id"), Book.objects.order_by("id"))
