import { readdirSync } from 'node:fs';
import path from 'node:path';
import { pythonOrmsTool } from '@strandline/servers';
import { ormPackages } from '@strandline/test-kit';
import { expect } from 'vitest';
import { Folder, pasted, type OpenProject } from './project.js';

/** The mysqlclient of conda-forge lacks MariaDB's authentication method. */
const driverFor = (kind: string): string =>
  kind === 'mariadb' ? 'import pymysql\npymysql.install_as_MySQLdb()\n' : '';

const SETTINGS = `import os, urllib.parse
url = urllib.parse.urlparse(os.environ["DATABASE_URL"])
engine = "postgresql" if url.scheme == "postgres" else "mysql"
DATABASES = {"default": {"ENGINE": "django.db.backends." + engine, "NAME": url.path[1:], "USER": url.username,
  "PASSWORD": url.password, "HOST": url.hostname, "PORT": url.port}}
SECRET_KEY = "only-for-tests"
`;

const MANAGE = `import os, sys
sys.path.insert(0, os.getcwd())
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
from django.core.management import execute_from_command_line
execute_from_command_line(sys.argv)
`;

const DJANGO_WRITE = `from outbox.models import StrandlineOutbox as Outbox
Outbox.objects.create(key="a", type="paid", payload={"n": 1})
Outbox.objects.bulk_create([Outbox(key="a", type="paid", payload={"n": 2}), Outbox(key="b", type="empty")])
assert [one.payload for one in Outbox.objects.filter(key="a").order_by("created_at")] == [{"n": 1}, {"n": 2}]`;

const DJANGO_TEST = `from django.test import TestCase
from outbox.models import StrandlineOutbox

class Table(TestCase):
    def test_exists(self):
        StrandlineOutbox.objects.create(key="a", type="paid")
`;

export const django: OpenProject = async (kind) => {
  const [folder, python] = [await Folder.create(ormPackages), await pythonOrmsTool()];
  const manage = (url: string, ...args: string[]) =>
    folder.run(url, python.program(['manage.py', ...args]), python.env);
  folder.write('manage.py', MANAGE);
  folder.write(
    'settings.py',
    `${driverFor(kind)}${SETTINGS}INSTALLED_APPS = ["django.contrib.contenttypes"]\n`,
  );
  return {
    folder,
    migrate: (url) => manage(url, 'migrate'),
    async follow(advice, url) {
      await manage(url, 'startapp', 'outbox');
      folder.write('settings.py', `${folder.read('settings.py')}INSTALLED_APPS += ["outbox"]\n`);
      folder.write('outbox/models.py', pasted(advice, /only from a model/));
      folder.write('outbox/tests.py', DJANGO_TEST);
      for (const line of pasted(advice, /add its migration/).split('\n'))
        await manage(url, ...line.split(' ').slice(2));
    },
    async expectNoChange(url) {
      expect(await manage(url, 'makemigrations', '--check')).toBe('No changes detected\n');
      expect(await manage(url, 'test', '--noinput')).toMatch(/Ran 1 test[^]*OK/);
    },
    write: (url) => manage(url, 'shell', '--command', DJANGO_WRITE),
  };
};

const MODELS = `import os
import sqlalchemy
from sqlalchemy.orm import DeclarativeBase

engine = sqlalchemy.create_engine(os.environ["DATABASE_URL"].replace("postgres://", "postgresql+psycopg://"))

class Base(DeclarativeBase):
    pass

sqlalchemy.Table("orders", Base.metadata, sqlalchemy.Column("note", sqlalchemy.Text))

`;

/** It compares all that it can. On MySQL and MariaDB, it takes a default that is an expression for a change. */
const alembicEnv = (setting: string, isPostgres: boolean): string => `from alembic import context
from models import Base, engine

with engine.connect() as connection:
    context.configure(connection=connection, target_metadata=Base.metadata,
        compare_server_default=${isPostgres ? 'True' : 'False'},
        include_schemas=${isPostgres ? 'True' : 'False'}, ${setting})
    with context.begin_transaction():
        context.run_migrations()
`;

const CREATE_ALL = `import sys
sys.path.insert(0, ".")
from models import Base, engine
Base.metadata.create_all(engine)`;

const SQLALCHEMY_WRITE = `import sys
sys.path.insert(0, ".")
from sqlalchemy.orm import Session
from models import StrandlineOutbox, engine
for n in (1, 2):
    with Session(engine) as session, session.begin():
        session.add(StrandlineOutbox(key="a", type="paid", payload={"n": n}))
with Session(engine) as session:
    assert sorted(one.payload["n"] for one in session.query(StrandlineOutbox)) == [1, 2]`;

export const alembic: OpenProject = async (kind, first) => {
  const [folder, python] = [await Folder.create(ormPackages), await pythonOrmsTool()];
  const run = (url: string, ...args: string[]) =>
    folder.run(url, python.program(['-m', 'alembic', ...args]), python.env);
  await run(first, 'init', 'alembic');
  folder.write('models.py', driverFor(kind) + MODELS);
  folder.write('alembic/env.py', alembicEnv('', false));
  await run(first, 'revision', '--autogenerate', '-m', 'orders');
  return {
    folder,
    migrate: (url) => run(url, 'upgrade', 'head'),
    push: (url) => folder.run(url, python.program(['-c', CREATE_ALL]), python.env),
    async follow(advice, url) {
      folder.write('models.py', driverFor(kind) + MODELS + pasted(advice, /has no model/));
      // On MySQL, every schema is every database of the server.
      folder.write('alembic/env.py', alembicEnv(pasted(advice, /SQL store/), kind === 'postgres'));
      await run(url, 'revision', '-m', 'outbox');
      const file = `alembic/versions/${readdirSync(path.join(folder.path, 'alembic/versions')).find((name) => name.endsWith('outbox.py')) ?? ''}`;
      const body = pasted(advice, /upgrade\(\)/).replaceAll('\n', '\n    ');
      folder.write(
        file,
        folder.read(file).replace('pass', () => body),
      );
      await run(url, 'upgrade', 'head');
    },
    async expectNoChange(url) {
      expect(await run(url, 'check')).toContain('No new upgrade operations detected');
    },
    write: (url) => folder.run(url, python.program(['-c', SQLALCHEMY_WRITE]), python.env),
  };
};
