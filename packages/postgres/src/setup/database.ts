import type { SourceIdentity } from '@strandline/core';
import { codeOf, postgresErrorKind, quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import {
  areEmpty,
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
  type OutboxAccess,
  type SampleRow,
  type Script,
  type Step,
  type StorePlace,
  type Survey,
  type TableFacts,
  type TableName,
} from '@strandline/source-kit/setup';
import {
  readCurrentRole,
  readRole,
  readStorePrivileges,
  readTablePrivileges,
} from '../catalog/privileges.js';
import { readServer } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import { readSlot } from '../catalog/slot.js';
import { findSchemaOnPath } from '../catalog/table.js';
import { directAddress } from '../config/advice.js';
import { useOf } from '../config/requirements.js';
import { queryRows, readLoginUser } from '../connection/connection.js';
import { isBehindPooler } from '../connection/pooler.js';
import { chooseSlot } from '../continuity/environment.js';
import { formerSlotSteps, refuseTakenName } from './name-conflict.js';
import { readNeeds, slotOf } from './needs.js';
import { readOutboxAccess } from './outbox-access.js';
import { passwordLiteral } from './password.js';
import { plan } from './plan.js';
import { slotSteps } from './publication-steps.js';
import { creationSteps, script } from './script.js';
import { checkServer, readSetupServer } from './server.js';
import { withReadSession, withWriteSession } from './session.js';
import { surveyTables } from './survey.js';

const POOLER = 'This URL leads to a connection pooler, and replication needs a direct connection.';

export class PostgresDatabase implements Database {
  readonly #connection: ConnectionTarget;

  constructor(connection: ConnectionTarget) {
    this.#connection = connection;
  }

  survey(named: readonly string[]): Promise<Survey> {
    return withReadSession(this.#connection, async (client) => {
      const server = await readServer(client);
      checkServer(server, this.#connection.target);
      const { database, versionText } = server;
      // The path of the role `strandline` begins with the schema of the SQL store.
      const schema = (await findSchemaOnPath(client, named)) ?? server.schema;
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

  loginUser(): Promise<string> {
    return withReadSession(this.#connection, readLoginUser);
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
      const named = await withSlot(client, choice, saved);
      const slotUses = [useOf(await readSlot(client, slotOf(named)))];
      for (const other of choice.others ?? [])
        slotUses.push(useOf(await readSlot(client, slotOf(await withSlot(client, other, null)))));
      const needs = { ...(await readNeeds(client, named)), slotUses };
      await refuseTakenName(client, needs, named, saved);
      const steps = plan(server, needs, named);
      // It throws now what `run` would, before a file is written or a statement has run.
      await passwordLiteral(client, steps);
      return [
        ...steps,
        ...slotSteps(server, needs, named),
        ...(choice.slot === undefined ? await formerSlotSteps(client, server, choice) : []),
      ];
    });
  }

  outboxAccess(choice: Choice, application: string | null): Promise<OutboxAccess> {
    return withReadSession(this.#connection, (client) => readOutboxAccess(client, choice, application));
  }

  script(choice: Choice): Promise<Script> {
    return withReadSession(this.#connection, async (client) => {
      const server = await readSetupServer(client, this.#connection.target, choice.role);
      // No role has this name, so the policies count that apply to a new one.
      const needs = await readNeeds(client, { ...choice, role: '' });
      return script(server, needs, choice, await creationSteps(client, choice));
    });
  }

  async accountOf(role: string): Promise<string | null> {
    return (await withReadSession(this.#connection, (client) => readRole(client, role))) && quoteName(role);
  }

  hasStoreFor(role: string): Promise<boolean> {
    return withReadSession(this.#connection, async (client) => {
      const store = await readStorePrivileges(client, DEAD_LETTER_SCHEMA, 'public');
      return store?.roles.some(({ name }) => name === role) ?? false;
    });
  }

  isEmpty(tables: readonly TableName[]): Promise<boolean> {
    return withReadSession(this.#connection, async (client) => {
      // With row_security off, a query fails where a policy would hide rows.
      if ((await readTablePrivileges(client, tables)).some(({ hidesRows }) => hidesRows))
        await queryRows(client, 'set local row_security = off');
      return areEmpty(tables, (table) => queryRows(client, `select 1 from ${quoteTable(table)} limit 1`));
    });
  }

  run(steps: readonly Step[], password: string | null, done: (step: Step) => void): Promise<void> {
    return withWriteSession(this.#connection, async (client) =>
      runSteps(
        steps,
        password,
        {
          run: (sql) => client.query(sql),
          literal: await passwordLiteral(client, steps),
          isDenied: (error) => postgresErrorKind(error) === 'privilege',
        },
        done,
      ),
    );
  }
}

async function withSlot(sql: pg.Client, choice: Choice, saved: SourceIdentity | null): Promise<Choice> {
  if (choice.slot !== undefined) return choice;
  return {
    ...choice,
    slot: await chooseSlot(sql, await readServer(sql), choice.name, () => Promise.resolve(saved)),
  };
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
