"""Runs a query through each alias, and prints a JSON object with each result or error."""
import json
import os

import django
from django.db import connections, transaction
from django.test.utils import CaptureQueriesContext


def use(connection):
    with CaptureQueriesContext(connection) as log, transaction.atomic(connection.alias), connection.cursor() as cursor:
        rows = cursor.execute("PRAGMA recursive_triggers").fetchall()
    return "%s %s %r %r" % (rows, log[0]["sql"], connection.get_connection_params(), connection.connection)


def attempt(connection):
    try:
        return use(connection)
    except Exception as error:
        return repr(error)


os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()
print(json.dumps({connection.alias: attempt(connection) for connection in connections.all()}))
