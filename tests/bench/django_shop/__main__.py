"""python -m django_shop MODULE.FUNCTION: calls it with the JSON list of standard input, and prints its result."""
import importlib
import json
import os
import sys

module, function = sys.argv[1].split(".")
if "SHOP_DATABASE" in os.environ:  # Without it, Django stays out of the process's memory.
    os.environ["DJANGO_SETTINGS_MODULE"] = "django_shop.settings"
    importlib.import_module("django").setup()
print(json.dumps(getattr(importlib.import_module("django_shop." + module), function)(*json.load(sys.stdin))))
