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


class OutboxCounter(models.BaseConstraint):
    """Adds the column seq. It is no field, because only the database may write it."""

    def create_sql(self, model, schema_editor):
        return 'alter table "strandline_outbox" add column seq bigint not null default 0; alter table "strandline_outbox" alter column seq drop default, alter column seq add generated always as identity (restart with 1000000000000);'

    def constraint_sql(self, model, schema_editor):
        schema_editor.deferred_sql.append(self.create_sql(model, schema_editor))

    def remove_sql(self, model, schema_editor):
        return "alter table strandline_outbox drop column seq"

    def validate(self, *args, **kwargs):
        pass

    def __eq__(self, other):
        return isinstance(other, OutboxCounter)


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
        constraints = [OutboxCounter(name="strandline_outbox_seq")]
