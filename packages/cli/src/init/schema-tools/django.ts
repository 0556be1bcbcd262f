import type { SchemaTool } from './tool.js';

/** Django's JSONField is jsonb, and parses the text that its driver returns for jsonb. A json value arrives parsed. */
const POSTGRES = `import uuid

from django.db import models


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
        indexes = [models.Index(fields=["created_at"], name="strandline_outbox_created_at")]`;

/** Django's UUIDField would be stored without hyphens, unlike the ids of other writers. */
const MYSQL = `import uuid

from django.db import models


class UUIDText(models.CharField):
    def db_type(self, connection):
        return "char(36)"


class StrandlineOutbox(models.Model):
    id = UUIDText(primary_key=True, max_length=36, db_collation="ascii_bin", default=uuid.uuid4, db_default=models.Func(function="uuid"))
    key = models.CharField(max_length=255, db_collation="utf8mb4_bin")
    type = models.CharField(max_length=255, db_collation="utf8mb4_bin")
    payload = models.JSONField(null=True)
    headers = models.JSONField(null=True)
    created_at = models.DateTimeField(db_default=models.Func(6, function="utc_timestamp", output_field=models.DateTimeField()))

    class Meta:
        db_table = "strandline_outbox"
        indexes = [models.Index(fields=["created_at"], name="created_at")]`;

/** Django compares its models with its migrations and not with the database, so it never drops an unknown table. */
export const django: SchemaTool = {
  name: 'Django',
  isUsed: (project) =>
    project.has({ packages: ['django'] }) || /\bdjango\b/i.test(project.textOf('manage.py')),
  model: ({ flavour }) => [
    {
      why: 'Test databases get the outbox only from a model. Run python manage.py startapp outbox, add "outbox" to INSTALLED_APPS, and save this as outbox/models.py (Django 5 or newer):',
      text: flavour === 'postgres' ? POSTGRES : MYSQL,
    },
  ],
  migration: () => ({
    why: 'Then add its migration. The flag skips the table where it exists:',
    text: 'python manage.py makemigrations outbox\npython manage.py migrate outbox --fake-initial',
  }),
  setting: () => [],
};
