import {
  findingsOf,
  type CheckpointStore,
  type CrashRecord,
  type DeadLetter,
  type DeadLetterStoreClient,
  type DeadLetterStore,
  type Failure,
  type Finding,
  type Hazard,
  type StrandlineError,
  type HistoryStore,
  type IdListStore,
  type KeyMappingStore,
  type DeadLetterFence,
  type DeadLetterLimits,
  type DeadLetterResult,
  type MigrationReport,
  type NewDeadLetter,
  type ParkedKey,
  type StateStore,
} from '@strandline/core';
import { balanceCheck, balancedAddress } from '@strandline/sql';
import { tryWriting } from './database/attempts.js';
import { Connection } from './database/connection.js';
import { WRITABLE_CHECK } from './dead-letters/checks.js';
import { SqlCheckpoints } from './dead-letters/checkpoints.js';
import { claim, noteSuspect, release } from './dead-letters/claim.js';
import { marks } from './database/insert.js';
import { updateRows } from './database/multi-row.js';
import type { Database } from './database/database.js';
import { diagnose } from './dead-letters/diagnose.js';
import { keyCalls, type KeyCalls } from './dead-letters/key-calls.js';
import { KEY_MAPPING_GROUP, SqlKeyMappings } from './dead-letters/key-mappings.js';
import { migrate } from './database/migrate.js';
import { DEAD_LETTER_GROUP } from './dead-letters/migrations.js';
import { HISTORY_GROUP } from './history/schema.js';
import { SqlHistory } from './history/sql-history.js';
import { ID_LIST_GROUP, SqlIdLists } from './state/id-lists.js';
import { OwnerWrites } from './dead-letters/owner-writes.js';
import { prune } from './dead-letters/prune.js';
import { unmatchedHash } from './dead-letters/letter-rows.js';
import { textOf } from './database/row.js';
import { SqlState } from './state/state-store.js';
import { STATE_GROUP } from './state/tables.js';
import { tablesOf, type Tables } from './dead-letters/tables.js';
import { hashOf, toStored } from './database/text.js';
import type { Transactions } from './database/transactions.js';

/** The store as the pipeline's owner uses it. Every change runs in a transaction that first locks the owner's row. */
export class SqlDeadLetters implements DeadLetterStore {
  readonly checkpoints: CheckpointStore;
  readonly #writes: OwnerWrites;
  readonly #database: Database;
  readonly #transactions: Transactions;
  readonly #tables: Tables;
  readonly #calls: KeyCalls;
  readonly #openAdmin: () => DeadLetterStoreClient;
  #history: HistoryStore | undefined;
  #state: SqlState | undefined;

  /** @param openAdmin creates an admin client with its own queue */
  constructor(database: Database, openAdmin: () => DeadLetterStoreClient) {
    this.#database = database;
    this.#transactions = database.transactions;
    this.#tables = tablesOf(database.namespace);
    this.#writes = new OwnerWrites(database.transactions, this.#tables);
    this.checkpoints = new SqlCheckpoints(database.transactions, this.#tables, this.#writes, database.links);
    this.#calls = keyCalls(database.transactions, this.#tables, this.#writes);
    this.#openAdmin = openAdmin;
  }

  get name(): string {
    return this.#transactions.name;
  }

  /** For `schemaOf`. */
  get schema(): string | null {
    return this.#database.namespace.schema;
  }

  get hazard(): Hazard | undefined {
    return this.#database.links.connections.seemsBalanced ? balancedAddress(this.name) : undefined;
  }

  refusedLogin(): StrandlineError | null {
    const { links } = this.#database;
    const { refusal } = links.connections;
    return refusal === null ? null : new Connection(links, links.shared).explain(refusal, true);
  }

  async claim(
    fence: DeadLetterFence,
    watermark: string,
  ): Promise<{ readonly keys: readonly ParkedKey[]; readonly crashes: CrashRecord } | 'fenced'> {
    await migrate(this.#transactions, this.#tables, DEAD_LETTER_GROUP);
    const claimed = await this.#transactions.run((session) => claim(session, this.#tables, fence, watermark));
    if (claimed === 'fenced') return claimed;
    this.#writes.claimed(claimed.owner);
    return { keys: claimed.keys, crashes: claimed.crashes };
  }

  park(
    fence: DeadLetterFence,
    key: string,
    letters: readonly NewDeadLetter[],
    where: 'behind' | 'front',
    limits: DeadLetterLimits,
    retryAt: string | null = null,
  ): Promise<DeadLetterResult> {
    return this.#calls.park(fence, { key, letters, where, limits, retryAt: normalizeTime(retryAt) });
  }

  skip(fence: DeadLetterFence, letter: NewDeadLetter, limits: DeadLetterLimits): Promise<DeadLetterResult> {
    const { key } = letter.event;
    return this.#calls.park(fence, { key, letters: [letter], where: 'skipped', limits, retryAt: null });
  }

  read(...[fence, key, limit, hasRoom]: Parameters<DeadLetterStore['read']>): Promise<readonly DeadLetter[]> {
    return this.#calls.read(fence, { key, limit, hasRoom });
  }

  async first(fence: DeadLetterFence, key: string): Promise<DeadLetter | null> {
    return (await this.#calls.readWithoutContent(fence, { key, limit: 1, hasRoom: undefined }))[0] ?? null;
  }

  handled(fence: DeadLetterFence, letters: readonly DeadLetter[]): Promise<DeadLetterResult> {
    return this.#calls.handled(fence, { letters, areSettled: false });
  }

  remove(fence: DeadLetterFence, letters: readonly DeadLetter[]): Promise<DeadLetterResult> {
    return this.#calls.handled(fence, { letters, areSettled: true });
  }

  failed(
    fence: DeadLetterFence,
    letter: DeadLetter,
    failure: Failure,
    retryAt: string | null,
  ): Promise<DeadLetterResult> {
    return this.#calls.failed(fence, { letter, failure, state: 'waiting', retryAt: normalizeTime(retryAt) });
  }

  skipFailed(fence: DeadLetterFence, letter: DeadLetter, failure: Failure): Promise<DeadLetterResult> {
    return this.#calls.failed(fence, { letter, failure, state: 'skipped' });
  }

  unpark(fence: DeadLetterFence, key: string): Promise<boolean | 'fenced'> {
    return this.#calls.unpark(fence, key);
  }

  async released(fence: DeadLetterFence, limit: number): Promise<readonly string[]> {
    const { keys, owners } = this.#tables;
    const rows = await this.#transactions.rows(
      `select event_key from ${keys}
        where pipeline = (select id from ${owners} where pipeline_hash = ? and epoch <= ?)
          and release_at <= ? order by release_at limit ?`,
      [hashOf(fence.pipeline), fence.epoch, new Date().toISOString(), limit],
    );
    return rows.map((row) => textOf(row, 'event_key'));
  }

  prune(...request: Parameters<DeadLetterStore['prune']>): Promise<number> {
    return prune(this.#transactions, this.#tables, ...request);
  }

  suspect(fence: DeadLetterFence, fingerprint: string | null): Promise<'stored' | 'fenced'> {
    return this.#transactions.run((session) => noteSuspect(session, this.#tables, fence, fingerprint));
  }

  release(fence: DeadLetterFence): Promise<void> {
    return this.#transactions.run((session) => release(session, this.#tables, fence));
  }

  migrate({ apply }: { readonly apply: boolean }): Promise<MigrationReport> {
    return this.#database.migrate({ apply });
  }

  pipelineRows(
    pipelines: readonly string[],
    { remove }: { readonly remove: boolean },
  ): ReturnType<Database['pipelineRows']> {
    return this.#database.pipelineRows(pipelines, remove);
  }

  history(use: 'required' | 'if-present'): HistoryStore {
    const database = this.#database;
    if (use === 'required') database.use(HISTORY_GROUP);
    return (this.#history ??= new SqlHistory(database.open(HISTORY_GROUP), database.open(HISTORY_GROUP)));
  }

  idLists(use?: 'if-present'): IdListStore {
    const database = this.#database;
    return new SqlIdLists(use === undefined ? database.use(ID_LIST_GROUP) : database.open(ID_LIST_GROUP));
  }

  /** The order of a key's dead letters does not depend on their log positions. */
  async reposition(pipeline: string, ids: readonly string[], position: string): Promise<void> {
    const { letters, owners } = this.#tables;
    await this.#transactions.run((session) =>
      updateRows(
        session,
        letters,
        ['id', 'log_position', 'identity_hash'],
        ids.map((id) => [id, toStored(position), unmatchedHash(id)]),
        (count) =>
          `pipeline = (select id from ${owners} where pipeline_hash = ?) and id in (${marks(count)})`,
        [hashOf(pipeline)],
      ),
    );
  }

  keyMappings(): KeyMappingStore {
    return new SqlKeyMappings(this.#database.use(KEY_MAPPING_GROUP));
  }

  /** With a queue of its own, so that a pause does not queue behind dead letters. */
  state(): StateStore {
    const database = this.#database;
    database.use(STATE_GROUP);
    return (this.#state ??= new SqlState(database.open(STATE_GROUP), database.open(STATE_GROUP, 'fixed')));
  }

  desk(): DeadLetterStoreClient {
    return this.#openAdmin();
  }

  async diagnose(pipelines: readonly string[], limits: DeadLetterLimits): Promise<readonly Finding[]> {
    const refusal = await tryWriting(this.#transactions, this.#tables);
    const { connections, closing } = this.#database.links;
    const address = { address: this.name, isBalanced: await connections.isBalanced(closing) };
    const writable = [
      ...findingsOf([WRITABLE_CHECK], refusal),
      /** New connections reach the same server. */
      ...findingsOf([balanceCheck('letters-address')], address),
    ];
    // The other checks try writes, so each would only repeat this finding.
    if (refusal !== null) return writable;
    const findings = await diagnose(this.#transactions, this.#tables, pipelines, limits);
    return [...writable, ...findings, ...(await this.#database.diagnose())];
  }

  async close(): Promise<void> {
    if (this.#state?.heartbeats.hasLocks === true) await this.#state.heartbeats.endAll();
    await this.#database.close();
  }
}

/** Times are stored in one format, because they are compared as text. */
function normalizeTime(time: string | null): string | null {
  return time === null ? null : new Date(time).toISOString();
}
