"""The idioms in Django. A process can have only one such client."""
import django
from django.conf import settings
from django.db import models, transaction
from django.db.models import F

settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django", "NAME": "invariants"}})
django.setup()


def model(table, **fields):
    meta = type("Meta", (), {"app_label": "invariants", "db_table": table})
    return type(table.title(), (models.Model,), {"__module__": __name__, "Meta": meta, **fields})


Account = model("account", balance=models.IntegerField())
Event = model("event", seats=models.IntegerField())
Ticket = model("ticket", event=models.ForeignKey(Event, models.CASCADE), seat=models.IntegerField(),
               mark=models.IntegerField())
Tag = model("tag", name=models.IntegerField(unique=True), mark=models.IntegerField())
Job = model("job", topic=models.TextField(), mail=models.TextField(), state=models.TextField(),
            mark=models.IntegerField(), seen=models.IntegerField(null=True))
Post = model("post", topic=models.IntegerField(), account=models.ForeignKey(Account, models.CASCADE))
Note = model("note", topic=models.IntegerField(), mark=models.IntegerField())


class Client:
    def __init__(self, url):
        settings.DATABASES["default"]["HOST"] = url

    def add(self, task, hold):
        Account.objects.filter(pk=task.key).update(balance=F("balance") + task.mark)

    @transaction.atomic
    def deposit(self, task, hold):
        account = Account.objects.select_for_update().only("id").get(pk=task.key)
        account.refresh_from_db(fields=["balance"])
        hold()
        account.balance += task.mark
        account.save()

    @transaction.atomic
    def book(self, task, hold):
        event = Event.objects.select_for_update().get(pk=task.key)
        sold = Ticket.objects.filter(event=event).count()
        hold()
        return Ticket.objects.create(event=event, seat=sold, mark=task.mark).seat if sold < event.seats else None

    @transaction.atomic
    def get_or_create(self, task, hold):
        tag, _ = Tag.objects.get_or_create(name=task.key, defaults={"mark": task.mark})
        hold()
        return tag.id, tag.mark

    def enqueue(self, task, hold):
        job = Job(topic=task.topic, mail=task.mail, state="new", mark=task.mark)
        Job.objects.bulk_create([job], ignore_conflicts=True)

    @transaction.atomic
    def work(self, task, hold):
        job = Job.objects.filter(pk=task.key)
        job.update(state="done")
        account = Account.objects.get(pk=task.key)
        hold()
        job.update(seen=account.balance)

    @transaction.atomic
    def read(self, task, hold):
        if task.writes:
            Note.objects.create(topic=task.key, mark=task.mark)
        else:
            Account.objects.get(pk=task.key)
        hold()
        return Post.objects.filter(topic=task.key).values_list("account_id", "account__balance")[0]
