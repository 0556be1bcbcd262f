import type { SourceIdentity } from '@strandline/core';
import { codeOf, postgresErrorKind, postgresLiteral, quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import {
  checkSnapshotFilter,
  DEAD_LETTER_SCHEMA,
  QUERY_TIMEOUT,
  runSteps,
  SAMPLE_CELL_BYTES,
  sampleRows,
  tableMatcher,
  type Choice,
  type ColumnFacts,
  type ConnectionTarget,
  type Database,
  type SampleRow,
  type Step,
  type StorePlace,
  type Survey,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { readCurrentRole, readRole } from '../catalog/privileges.js';
import { readServer } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import { directAddress } from '../config/advice.js';
import { queryRows } from '../connection/connection.js';
import { isBehindPooler } from '../connection/pooler.js';
import { refuseTakenName } from './name-conflict.js';
import { readNeeds } from './needs.js';
import { plan } from './plan.js';
import { scramVerifier } from './scram.js';
import { checkServer, readSetupServer } from './server.js';
import { withReadSession, withWriteSession } from './session.js';
import { surveyTables } from './survey.js';

const POOLER =
  'This URL leads to a connection pooler, and replication needs a direct connection in DATABASE_URL.';

export class PostgresDatabase implements Database {
  readonly #connection: ConnectionTarget;

  constructor(connection: ConnectionTarget) {
    this.#connection = connection;
  }

  survey(named: readonly string[]): Promise<Survey> {
    return withReadSession(this.#connection, async (client) => {
      const server = await readServer(client);
      checkServer(server, this.#connection.target);
      const { schema, database, versionText } = server;
      const matchers = named.map((text) => tableMatcher(text, schema));
      return {
        flavour: 'postgres',
        version: versionText.split(' ')[0] ?? '',
        schema,
        database,
        user: (await readCurrentRole(client)).name,
        ...(await surveyTables(client, (table) => matchers.some((matches) => matches(table)))),
        notes: (await isBehindPooler(this.#connection.url, QUERY_TIMEOUT))
          ? [`${POOLER} ${directAddress(await readService(client))}`]
          : [],
      };
    });
  }

  async sample(table: TableFacts): Promise<TableFacts> {
    return {
      ...table,
      sample: await withReadSession(this.#connection, (client) => readSample(client, table)).catch(
        () => null,
      ),
    };
  }

  storePlace(): Promise<StorePlace> {
    return Promise.resolve({ schema: DEAD_LETTER_SCHEMA, notes: [] });
  }

  async missing(choice: Choice, saved: SourceIdentity | null = null): Promise<readonly Step[]> {
    await checkSnapshotFilter(
      choice,
      (condition) =>
        withReadSession(this.#connection, (client) =>
          // With a parameter the server accepts only one statement.
          client.query(`select from ${quoteTable(choice.table)} where ${condition} limit $1`, [0]),
        ),
      // Data exceptions and syntax errors, except insufficient_privilege.
      (error) => /^(22|42(?!501))/.test(codeOf(error)),
    );
    return withReadSession(this.#connection, async (client) => {
      const server = await readSetupServer(client, this.#connection.target, choice.role);
      const needs = await readNeeds(client, choice);
      await refuseTakenName(client, needs, choice, saved);
      return plan(server, needs, choice);
    });
  }

  async hasRole(role: string): Promise<boolean> {
    return (await withReadSession(this.#connection, (client) => readRole(client, role))) !== null;
  }

  run(steps: readonly Step[], password: string | null, done: (step: Step) => void): Promise<void> {
    return withWriteSession(this.#connection, (client) =>
      runSteps(
        steps,
        password,
        {
          run: (sql) => client.query(sql),
          literal: (text) => postgresLiteral(scramVerifier(text)),
          isDenied: (error) => postgresErrorKind(error) === 'privilege',
        },
        done,
      ),
    );
  }
}

async function readSample(sql: pg.Client, table: TableFacts): Promise<readonly SampleRow[]> {
  // A row security policy would hide rows silently. With row_security off, the query fails instead.
  await queryRows(sql, 'set local row_security = off');
  await queryRows(sql, "set local lock_timeout = '2s'");
  return sampleRows(table, { quote: quoteName, cellOf, query: (select) => queryRows(sql, select) });
}

function cellOf({ name, type }: ColumnFacts): string {
  const column = `t.${quoteName(name)}`;
  const limit = String(SAMPLE_CELL_BYTES);
  if (type === 'oid') return `E'\\\\x' || encode(lo_get(${column}, 0, ${limit}), 'hex')`;
  if (type === 'bytea') return `E'\\\\x' || encode(substr(${column}, 1, ${limit}), 'hex')`;
  return `left(${column}::text, ${limit})`;
}
