import { integerText, NEWER_FORMAT_REMEDY, newerFormatProblem, type HistorySettings } from '@strandline/core';
import type { Row, SqlSession } from '../database/dialect.js';
import { LettersError } from '../database/errors.js';
import { integerOf } from '../database/row.js';
import { tableName, type Namespace } from '../database/table-group.js';
import { hashOf } from '../database/text.js';
import { ENTRIES, HOLDS, IDS, OWNERS, SEGMENTS, SPANS, VERSIONS } from './schema.js';

/** One pipeline's history, and the session through which to reach it. */
export class Scope implements HistorySettings {
  readonly session: SqlSession;
  readonly namespace: Namespace;
  /** The id of its row in the owners table. */
  readonly pipeline: number;
  readonly version: number;
  readonly epoch: number;
  readonly revision: number;
  /** Differs after a failover of the database. */
  readonly server: string;
  readonly retention: number;
  readonly payloads: boolean;
  readonly entries: string;
  readonly segments: string;
  readonly spans: string;
  readonly ids: string;
  readonly holds: string;
  readonly owners: string;

  /**
   * Null if the pipeline has never recorded.
   *
   * @param lock every change locks the owner's row first, so that changes of one pipeline never overlap
   */
  static async of(
    session: SqlSession,
    namespace: Namespace,
    name: string,
    lock: boolean,
  ): Promise<Scope | null> {
    const sql = `select o.*, ${namespace.dialect.server} as server from ${tableName(namespace, OWNERS)} o where pipeline_hash = ?`;
    const [row] = (await session.run(lock ? `${sql} for update` : sql, [hashOf(name)])).rows;
    return row === undefined ? null : new Scope(session, namespace, row);
  }

  private constructor(session: SqlSession, namespace: Namespace, row: Row) {
    const version = integerOf(row, 'version');
    if (version > VERSIONS.converted) {
      const what = `the history at ${namespace.name}`;
      const problem = newerFormatProblem(
        what,
        `version ${String(version)}`,
        `version ${String(VERSIONS.converted)}`,
      );
      throw new LettersError('LETTERS_SCHEMA', problem, NEWER_FORMAT_REMEDY);
    }
    this.session = session;
    this.namespace = namespace;
    this.pipeline = integerOf(row, 'id');
    this.version = version;
    this.epoch = integerOf(row, 'epoch');
    this.revision = integerOf(row, 'revision');
    this.server = String(row['server']);
    this.retention = integerOf(row, 'retention');
    this.payloads = integerOf(row, 'payloads') === 1;
    this.entries = tableName(namespace, ENTRIES);
    this.segments = tableName(namespace, SEGMENTS);
    this.spans = tableName(namespace, SPANS);
    this.ids = tableName(namespace, IDS);
    this.holds = tableName(namespace, HOLDS);
    this.owners = tableName(namespace, OWNERS);
  }

  get isMysql(): boolean {
    return this.namespace.dialect.kind === 'mysql';
  }

  /** The upsert clause between an insert and its assignments for an existing row. */
  orUpdate(primaryKey: string): string {
    return this.isMysql ? 'on duplicate key update' : `on conflict (${primaryKey}) do update set`;
  }

  /**
   * The `from` and `where` that select rows of the entries table by the index of a hash. Statistics that are missing or skewed make both
   * servers scan the table for a long list. Postgres cannot see the length of a subquery's.
   */
  fromHashes(field: 'id' | 'key', hashes: readonly number[]): string {
    const list = hashes.map(integerText).join();
    return this.isMysql
      ? `from ${this.entries} force index (${this.namespace.prefix}${ENTRIES}_${field}) where ${field}_hash in (${list})`
      : `from ${this.entries} where ${field}_hash = any ((select '{${list}}'::int[])::int[])`;
  }
}
