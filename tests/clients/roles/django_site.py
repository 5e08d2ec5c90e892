"""Django's own applications: `migrate` creates their tables, and `run` uses them with a role that lacks auth_group."""
import os
import sys

import django
from django.conf import settings
from django.core.management import call_command
from django.db import DatabaseError, connection, transaction

settings.configure(
    SECRET_KEY="for tests", PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions"],
    DATABASES={"default": {"ENGINE": "grizzlydb.django", "NAME": "site", "HOST": os.environ["GRIZZLY_URL"],
                           "PASSWORD": os.environ["GRIZZLY_TOKEN"]}})
django.setup()


def refused(action, words):
    try:
        action()
    except DatabaseError as error:
        assert words in str(error), error
    else:
        raise AssertionError("not refused: " + words)


def run():
    from django.contrib.auth.models import Group, Permission, User
    from django.contrib.sessions.backends.db import SessionStore

    call_command("migrate", check_unapplied=True)  # as runserver does
    user = User.objects.create_user("bo", password="secret")
    user.user_permissions.set(Permission.objects.filter(codename__startswith="add_"))
    User.objects.bulk_create([User(username="bo", email="bo@example.org"), User(username="al")], update_conflicts=True,
                             update_fields=["email"], unique_fields=["username"])
    with transaction.atomic():
        assert User.objects.select_for_update().get(username="bo").email == "bo@example.org"
        User.objects.update_or_create(username="al", defaults={"first_name": "Al"})
    assert list(User.objects.filter(username__regex="^a", date_joined__year__gt=2000).values_list("first_name")) == [
        ("Al",)]
    session = SessionStore()
    session["user"] = user.pk
    session.save()
    session.delete()
    refused(Group.objects.count, 'select on "auth_group"')
    refused(lambda: Permission.objects.update(name=""), 'update on "auth_permission"')
    refused(lambda: connection.cursor().execute("DROP TABLE auth_user"), "DROP")


if sys.argv[1] == "migrate":
    call_command("migrate", verbosity=0)
else:
    run()
print("ok")
