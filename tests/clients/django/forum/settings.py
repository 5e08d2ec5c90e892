"""A project for a group of partitions, with all of Django's applications that have tables."""
from settings import *  # noqa: F401, F403

INSTALLED_APPS = ["django.contrib." + name for name in (
    "admin", "auth", "contenttypes", "flatpages", "messages", "redirects", "sessions", "sites")] + ["forum"]
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware",
              "django.contrib.auth.middleware.AuthenticationMiddleware",
              "django.contrib.messages.middleware.MessageMiddleware"]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True, "OPTIONS": {
    "context_processors": ["django.template.context_processors.request", "django.contrib.auth.context_processors.auth",
                           "django.contrib.messages.context_processors.messages"]}}]
ROOT_URLCONF = "forum.urls"
SITE_ID = 1
