import { counterStatements, OUTBOX_TABLE, type ServerKind } from '@strandline/source-kit/setup';
import type { SchemaTool } from './tool.js';

/** Django writes every field, and lets the database number only a primary key. A constraint is in the migrations, and in no query. */
function counterClass(flavour: ServerKind): string {
  const statements = counterStatements(flavour, { schema: null, name: OUTBOX_TABLE });
  // PyMySQL takes one statement at a time. Without the second, `setup` records which rows are older than the counter.
  const sql = flavour === 'postgres' ? statements.join(' ') : (statements[0] ?? '');
  return `class OutboxCounter(models.BaseConstraint):
    """Adds the column seq. It is no field, because only the database may write it."""

    def create_sql(self, model, schema_editor):
        return '${sql}'

    def constraint_sql(self, model, schema_editor):
        schema_editor.deferred_sql.append(self.create_sql(model, schema_editor))

    def remove_sql(self, model, schema_editor):
        return "alter table strandline_outbox drop column seq"

    def validate(self, *args, **kwargs):
        pass

    def __eq__(self, other):
        return isinstance(other, OutboxCounter)`;
}

/** Django's JSONField is jsonb, and parses the text that its driver returns for jsonb. A json value arrives parsed. */
const POSTGRES = `import uuid

from django.db import models


class JSONText(models.JSONField):
    def db_type(self, connection):
        return "json"

    def from_db_value(self, value, expression, connection):
        return value


${counterClass('postgres')}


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
        constraints = [OutboxCounter(name="strandline_outbox_seq")]`;

/** Django's UUIDField would be stored without hyphens, unlike the ids of other writers. */
const MYSQL = `import uuid

from django.db import models


class UUIDText(models.CharField):
    def db_type(self, connection):
        return "char(36)"


${counterClass('mysql')}


class StrandlineOutbox(models.Model):
    id = UUIDText(primary_key=True, max_length=36, db_collation="ascii_bin", default=uuid.uuid4, db_default=models.Func(function="uuid"))
    key = models.CharField(max_length=255, db_collation="utf8mb4_bin")
    type = models.CharField(max_length=255, db_collation="utf8mb4_bin")
    payload = models.JSONField(null=True)
    headers = models.JSONField(null=True)
    created_at = models.DateTimeField(db_default=models.Func(6, function="utc_timestamp", output_field=models.DateTimeField()))

    class Meta:
        db_table = "strandline_outbox"
        indexes = [models.Index(fields=["created_at"], name="created_at")]
        constraints = [OutboxCounter(name="strandline_outbox_seq")]`;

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
