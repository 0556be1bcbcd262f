import type { SchemaTool } from './tool.js';

const POSTGRES = `import sqlalchemy as sa


class StrandlineOutbox(Base):
    __tablename__ = "strandline_outbox"
    __table_args__ = (sa.Index("strandline_outbox_created_at", "created_at"),)
    __mapper_args__ = {"exclude_properties": ["seq"]}

    id = sa.Column(sa.Uuid, primary_key=True, server_default=sa.text("gen_random_uuid()"))
    seq = sa.Column(sa.BigInteger, sa.Identity(always=True), nullable=False)
    key = sa.Column(sa.Text, nullable=False)
    type = sa.Column(sa.Text, nullable=False)
    payload = sa.Column(sa.JSON(none_as_null=True))
    headers = sa.Column(sa.JSON(none_as_null=True))
    created_at = sa.Column(sa.DateTime(timezone=True), nullable=False, server_default=sa.text("clock_timestamp()"))`;

/** MySQL cannot return a generated id, and the ORM needs to know it. SQLAlchemy itself makes only a primary key auto-increment. */
const MYSQL = `import uuid

import sqlalchemy as sa
from sqlalchemy.dialects import mysql


class OutboxCounter(sa.types.UserDefinedType):
    cache_ok = True

    def get_col_spec(self):
        return "BIGINT AUTO_INCREMENT"


class StrandlineOutbox(Base):
    __tablename__ = "strandline_outbox"
    __table_args__ = (sa.UniqueConstraint("seq", name="seq"), sa.Index("created_at", "created_at"))
    __mapper_args__ = {"exclude_properties": ["seq"]}

    id = sa.Column(mysql.CHAR(36, charset="ascii", collation="ascii_bin"), primary_key=True, default=lambda: str(uuid.uuid4()), server_default=sa.text("(uuid())"))
    seq = sa.Column(OutboxCounter, nullable=False, server_default=sa.FetchedValue())
    key = sa.Column(mysql.VARCHAR(255, charset="utf8mb4", collation="utf8mb4_bin"), nullable=False)
    type = sa.Column(mysql.VARCHAR(255, charset="utf8mb4", collation="utf8mb4_bin"), nullable=False)
    payload = sa.Column(sa.JSON(none_as_null=True))
    headers = sa.Column(sa.JSON(none_as_null=True))
    created_at = sa.Column(mysql.DATETIME(fsp=6), nullable=False, server_default=sa.text("(utc_timestamp(6))"))`;

const FILTER = `include_name=lambda name, type_, parents: type_ != "table" or name == "strandline_outbox" or not name.startswith("strandline_"),`;

/** A schema's name must not be a parameter to SQLAlchemy, as `:name` is, nor end Python's string. */
function escaped(sql: string): string {
  return sql.replaceAll(/(?<![:\w]):(?=\w)/g, '\\:').replaceAll(/\\|"(?=")/g, '\\$&');
}

export const sqlalchemy: SchemaTool = {
  name: 'SQLAlchemy',
  isUsed: (project) =>
    project.has({
      packages: ['sqlalchemy', 'alembic', 'sqlmodel', 'flask-sqlalchemy', 'flask-migrate'],
      files: ['alembic.ini', 'migrations/alembic.ini'],
    }),
  model: ({ flavour }) => [
    {
      why: 'Alembic drops a table that has no model. Add this one to yours, with your declarative base as Base:',
      text: flavour === 'postgres' ? POSTGRES : MYSQL,
    },
  ],
  migration: (statements) => ({
    why: 'Autogenerate finds nothing to do for a table that exists. For your other databases, run alembic revision, and put this in upgrade():',
    text: statements.map((text) => `op.execute("""${escaped(text)}""")`).join('\n'),
  }),
  setting: ({ exposedTables }) => [
    {
      why: `${exposedTables.length === 0 ? 'With include_schemas, ' : ''}Alembic would drop the SQL store, with its dead letters. Add this to context.configure() in env.py:`,
      text: FILTER,
    },
  ],
};
