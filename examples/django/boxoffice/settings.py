"""Only DATABASES is specific to Grizzly."""
import os
import secrets

DATABASES = {
    "default": {
        "ENGINE": "grizzlydb.django",
        "NAME": "grizzly",
        "HOST": os.environ.get("GRIZZLY_URL", "http://127.0.0.1:8080"),
        "PASSWORD": os.environ.get("GRIZZLY_TOKEN"),
    }
}

# Set the variable once you add sessions, or anything else that is signed and must outlive the process.
SECRET_KEY = os.environ.get("DJANGO_SECRET_KEY") or secrets.token_urlsafe(50)
ALLOWED_HOSTS = ["127.0.0.1", "localhost"]
INSTALLED_APPS = ["tickets"]
MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
]
ROOT_URLCONF = "boxoffice.urls"
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
TIME_ZONE = "UTC"

# Without DEBUG, Django prints no errors by default.
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"]},
}
