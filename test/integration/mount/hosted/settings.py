"""A Django project on PostgreSQL, which would keep its connections for ever."""

import os
import secrets

SECRET_KEY = secrets.token_hex()
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "urls"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "127.0.0.1",
        "PORT": os.environ["PGPORT"],
        "USER": "app",
        "NAME": "postgres",
        "CONN_MAX_AGE": None,
        "OPTIONS": {"application_name": os.environ["SERVICE"]},
    }
}
