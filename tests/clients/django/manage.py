"""A small Django project for tests/integration/python/test_django.py."""
import multiprocessing
import os
import sys

from django.core.management import execute_from_command_line

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"

if __name__ == "__main__":
    multiprocessing.set_start_method(os.environ.get("SHOP_START_METHOD", "fork"))
    execute_from_command_line(sys.argv)
