import os

import dj_database_url

SECRET_KEY = "for this example only"
# The pipeline posts to the host "web". Django answers 400 to a host that is not listed.
ALLOWED_HOSTS = ["web", "localhost"]
INSTALLED_APPS = ["shop"]
MIDDLEWARE = ["django.middleware.common.CommonMiddleware", "django.middleware.csrf.CsrfViewMiddleware"]
ROOT_URLCONF = "shop.urls"
DATABASES = {"default": dj_database_url.config(conn_max_age=60, conn_health_checks=True)}

# The pipeline's errors never contain a response's body, so the reason for a failure is only in this log.
LOGGING = {
    "version": 1,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
}

WEBHOOK_SECRET = os.environ["WEBHOOK_SECRET"]
