import json
import sys
import uuid

import django
import pymysql
from django.conf import settings
from django.db import connection, models, transaction

kind, host, port, name, user, password = sys.argv[1:]
if kind == "mariadb":
    # This mysqlclient is built on MySQL 9's library, which lacks MariaDB's password plugin.
    pymysql.install_as_MySQLdb()
engine = "django.db.backends." + ("postgresql" if kind == "postgres" else "mysql")
database = {"ENGINE": engine, "HOST": host, "PORT": port, "NAME": name, "USER": user, "PASSWORD": password}
settings.configure(DATABASES={"default": database})
django.setup()


class Order(models.Model):
    paid = models.BooleanField()

    class Meta:
        app_label = "shop"
        db_table = "orders"


order_id = 42

for line in sys.stdin.buffer:
    payload, headers = map(json.loads, line.split(b"\t"))
    # SNIPPET
    print("committed", flush=True)
