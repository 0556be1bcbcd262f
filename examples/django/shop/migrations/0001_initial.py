import shop.models
import uuid
from django.db import migrations, models


class Migration(migrations.Migration):

    initial = True

    dependencies = [
    ]

    operations = [
        migrations.CreateModel(
            name='Order',
            fields=[
                ('id', models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name='ID')),
                ('status', models.TextField()),
                ('version', models.IntegerField(default=0)),
            ],
        ),
        migrations.CreateModel(
            name='TimelineEntry',
            fields=[
                ('id', models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name='ID')),
                ('order', models.TextField(db_index=True)),
                ('type', models.TextField()),
                ('version', models.IntegerField()),
            ],
        ),
        migrations.CreateModel(
            name='WebhookEvent',
            fields=[
                ('idempotency_key', models.TextField(primary_key=True, serialize=False)),
                ('key', models.TextField(db_index=True)),
            ],
        ),
        migrations.CreateModel(
            name='WebhookKey',
            fields=[
                ('key', models.TextField(primary_key=True, serialize=False)),
                ('runs', models.JSONField(default=list)),
                ('run_sent', models.BigIntegerField(default=0)),
                ('last_sent', models.BigIntegerField(default=0)),
            ],
        ),
        migrations.CreateModel(
            name='StrandlineOutbox',
            fields=[
                ('id', models.UUIDField(db_default=models.Func(function='gen_random_uuid'), default=uuid.uuid4, primary_key=True, serialize=False)),
                ('key', models.TextField()),
                ('type', models.TextField()),
                ('payload', shop.models.JSONText(null=True)),
                ('headers', shop.models.JSONText(null=True)),
                ('created_at', models.DateTimeField(db_default=models.Func(function='clock_timestamp'))),
            ],
            options={
                'db_table': 'strandline_outbox',
                'indexes': [models.Index(fields=['created_at'], name='strandline_outbox_created_at')],
                'constraints': [shop.models.OutboxCounter(name='strandline_outbox_seq')],
            },
        ),
    ]
