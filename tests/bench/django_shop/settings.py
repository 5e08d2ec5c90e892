"""Only DATABASES differs between Grizzly and PostgreSQL."""
import json
import os

DATABASES = {"default": {**json.loads(os.environ["SHOP_DATABASE"]), "ATOMIC_REQUESTS": True, "CONN_MAX_AGE": None}}
ALLOWED_HOSTS = ["127.0.0.1"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django_shop"]
ROOT_URLCONF = "django_shop.views"
SECRET_KEY = "The project signs nothing."
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates"}]
USE_TZ = True
