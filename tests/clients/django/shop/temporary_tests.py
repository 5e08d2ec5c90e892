"""Tests that need a real server. Each writes its process and its clusters' ids to the file SHOP_REPORT."""
import json
import os
import signal

from django.db import connections
from django.test import TransactionTestCase

from shop.models import Item


class OnCluster:
    databases = {"default", "mirror", "second"}

    def test_has_migrated_clusters_to_itself(self):
        Item.objects.create(name="honey")
        counts = {alias: Item.objects.using(alias).count() for alias in self.databases}
        self.assertEqual(counts, {"default": 1, "mirror": 1, "second": 0})
        clusters = {alias: connections[alias].connection.cluster_id() for alias in self.databases}
        with open(os.environ["SHOP_REPORT"], "a") as report:
            report.write(json.dumps({"pid": os.getpid(), **clusters}) + "\n")
        if os.environ.get("SHOP_IS_KILLED"):
            os.kill(os.getpid(), signal.SIGKILL)


class First(OnCluster, TransactionTestCase):
    pass


class Second(OnCluster, TransactionTestCase):
    pass


class Third(OnCluster, TransactionTestCase):
    pass


class Fourth(OnCluster, TransactionTestCase):
    pass
