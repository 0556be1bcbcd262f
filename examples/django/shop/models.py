import uuid

from django.db import models


class Order(models.Model):
    status = models.TextField()
    version = models.IntegerField(default=0)


class TimelineEntry(models.Model):
    """The effect of one event."""

    order = models.TextField(db_index=True)
    type = models.TextField()
    version = models.IntegerField()


class WebhookKey(models.Model):
    """The rebuilds of one key. The times are those of the header webhook-timestamp."""

    key = models.TextField(primary_key=True)
    runs = models.JSONField(default=list)
    run_sent = models.BigIntegerField(default=0)
    last_sent = models.BigIntegerField(default=0)


class WebhookEvent(models.Model):
    """An event that was applied since its key was last cleared."""

    idempotency_key = models.TextField(primary_key=True)
    key = models.TextField(db_index=True)


# The standard outbox, as strandline init prints it.
class JSONText(models.JSONField):
    def db_type(self, connection):
        return "json"

    def from_db_value(self, value, expression, connection):
        return value


class StrandlineOutbox(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4, db_default=models.Func(function="gen_random_uuid"))
    key = models.TextField()
    type = models.TextField()
    payload = JSONText(null=True)
    headers = JSONText(null=True)
    created_at = models.DateTimeField(db_default=models.Func(function="clock_timestamp"))

    class Meta:
        db_table = "strandline_outbox"
        indexes = [models.Index(fields=["created_at"], name="strandline_outbox_created_at")]
