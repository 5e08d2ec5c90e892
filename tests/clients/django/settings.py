"""A scenario passes DATABASES as JSON. By default, the backend reads GRIZZLY_URL and GRIZZLY_TOKEN."""
import json
import os

DATABASES = json.loads(os.environ.get("SHOP_DATABASES", '{"default": {"ENGINE": "grizzlydb.django"}}'))
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "shop"]
ROOT_URLCONF = "shop.urls"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
ALLOWED_HOSTS = ["testserver"]
SECRET_KEY = "only for tests"
STATIC_URL = "static/"
USE_TZ = True
TIME_ZONE = "Europe/Berlin"
