import type { SourceIdentity } from '@strandline/core';
import {
  backquoteName,
  backquoteTable,
  errnoOf,
  mysqlErrorKind,
  mysqlLiteral,
  ownDatabaseOf,
  quoteTable,
  type MysqlClient,
} from '@strandline/sql';
import {
  areEmpty,
  checkSnapshotFilter,
  isBinary,
  nameInUse,
  runSteps,
  SAMPLE_CELL_BYTES,
  sampleRows,
  tableFieldsOf,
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
import { hasDeletes } from '../catalog/deletions.js';
import { readAccountGrants, readAccountHosts } from '../catalog/privileges.js';
import { readLogin } from '../catalog/server.js';
import { queryRows } from '../connection/connection.js';
import { findOtherPipeline } from '../continuity/whose-offset.js';
import { accountAmong, readNeeds, readServer } from './needs.js';
import { readOutboxAccess } from './outbox-access.js';
import { readPlacement } from './placement.js';
import { DEAD_LETTER_TABLES, plan } from './plan.js';
import { script } from './script.js';
import { withReadSession, withWriteSession } from './session.js';
import { surveyServer } from './survey.js';

/** ER_BAD_FIELD_ERROR, ER_PARSE_ERROR, ER_NO_SUCH_TABLE, ER_SP_DOES_NOT_EXIST */
const INVALID_CONDITION = new Set([1054, 1064, 1146, 1305]);

export class MysqlDatabase implements Database {
  readonly #connection: ConnectionTarget;

  constructor(target: ConnectionTarget) {
    this.#connection = target;
  }

  survey(named: readonly string[]): Promise<Survey> {
    return withReadSession(this.#connection, async (session) =>
      surveyServer(session, await readServer(session, this.#connection.target), named),
    );
  }

  async loginUser(): Promise<string> {
    return (await withReadSession(this.#connection, readLogin)).user;
  }

  async sample(table: TableFacts): Promise<TableFacts> {
    return {
      ...table,
      sample: await withReadSession(this.#connection, (session) => readSample(session, table)).catch(
        () => null,
      ),
      hasDeletes: await withReadSession(this.#connection, (session) => hasDeletes(session, table)).catch(
        () => false,
      ),
    };
  }

  storePlace(choice: Choice): Promise<StorePlace> {
    return withReadSession(this.#connection, async (session) => {
      const server = await readServer(session, this.#connection.target);
      const { own, starts, note } = await readPlacement(session, server, choice);
      const exposedTables = own === null ? [...DEAD_LETTER_TABLES, starts.name] : [];
      return { schema: own?.name ?? null, exposedTables, notes: note === undefined ? [] : [note] };
    });
  }

  async missing(choice: Choice, saved: SourceIdentity | null = null): Promise<readonly Step[]> {
    await checkSnapshotFilter(
      choice,
      (condition) =>
        withReadSession(this.#connection, async (session) => {
          // As in the pipeline's sessions.
          await queryRows(session, "set session sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'");
          await queryRows(session, `select 1 from ${quoteTable(choice.table)} where ${condition} limit 0`);
        }),
      (error) => INVALID_CONDITION.has(errnoOf(error)),
    );
    return withReadSession(this.#connection, async (session) => {
      const server = await readServer(session, this.#connection.target);
      const others =
        saved && (await findOtherPipeline(session, saved, { source: 'mysql', ...tableFieldsOf(choice) }));
      if (others !== null) throw nameInUse(choice, `its pipeline reads ${others}`);
      const needs = await readNeeds(session, server, choice);
      return plan(server, needs, choice, await readPlacement(session, server, choice));
    });
  }

  outboxAccess(choice: Choice, application: string | null): Promise<OutboxAccess> {
    return withReadSession(this.#connection, async (session) =>
      readOutboxAccess(session, await readServer(session, this.#connection.target), choice, application),
    );
  }

  script(choice: Choice): Promise<Script> {
    return withReadSession(this.#connection, async (session) => {
      const server = await readServer(session, this.#connection.target);
      return script(
        server,
        await readNeeds(session, server, choice),
        choice,
        await readPlacement(session, server, choice),
      );
    });
  }

  async accountOf(role: string): Promise<string | null> {
    const hosts =
      (await withReadSession(this.#connection, (session) => readAccountHosts(session, role))) ?? [];
    return hosts.length === 0 ? null : accountAmong(role, hosts);
  }

  async hasStoreFor(role: string): Promise<boolean> {
    const account = await this.accountOf(role);
    if (account === null) return false;
    return withReadSession(this.#connection, async (session) => {
      const store = {
        schema: ownDatabaseOf((await readLogin(session)).database),
        name: DEAD_LETTER_TABLES[0],
      };
      return (await readAccountGrants(session, account))?.has('insert', store) ?? false;
    });
  }

  isEmpty(tables: readonly TableName[]): Promise<boolean> {
    return withReadSession(this.#connection, (session) =>
      areEmpty(tables, (table) => queryRows(session, `select 1 from ${backquoteTable(table)} limit 1`)),
    );
  }

  run(steps: readonly Step[], password: string | null, done: (step: Step) => void): Promise<void> {
    return withWriteSession(this.#connection, (session) =>
      // The password is sent in clear text. MySQL rewrites the statement for its logs, so that it does not appear there.
      runSteps(
        steps,
        password,
        { run: (sql) => queryRows(session, sql), literal: mysqlLiteral, isDenied },
        done,
      ),
    );
  }
}

/** A global grant that the user may not give is refused with the error of a failed login. */
function isDenied(error: unknown): boolean {
  return ['privilege', 'login'].includes(mysqlErrorKind(error));
}

async function readSample(session: MysqlClient, table: TableFacts): Promise<readonly SampleRow[]> {
  await queryRows(session, 'set session lock_wait_timeout = 2');
  return sampleRows(table, { quote: backquoteName, cellOf, query: (select) => queryRows(session, select) });
}

function cellOf({ name, type }: ColumnFacts): string {
  const column = `t.${backquoteName(name)}`;
  const limit = String(SAMPLE_CELL_BYTES);
  if (isBinary(type)) return `concat('0x', lower(hex(left(${column}, ${limit}))))`;
  return `left(cast(${column} as char), ${limit})`;
}
