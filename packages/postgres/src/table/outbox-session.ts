import {
  addTallies,
  advise,
  NO_ROWS,
  rowBytes,
  strandline,
  type Boundaries,
  type HorizonOutbox,
  type OrderedRows,
  type OutboxEvent,
  type Position,
  type RecentPage,
  type RowReference,
  type RowTally,
  type ScannedRows,
  type TableSize,
  type TableStamp,
} from '@strandline/core';
import { readAhead } from '@strandline/core/timing';
import {
  filteredOut,
  FIRST_INSERT,
  hasIdPath,
  orderedRows,
  rowDates,
  sortTerm,
  tableSize,
  tableStamp,
  type KeepsRow,
  type KnownOrder,
  type OrderedTable,
  uuidDigits,
  type OutboxSession,
  type OutboxTable,
} from '@strandline/source-kit';
import { codeOf, mayPass, postgresErrorKind, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { checkUnchanged, type MappedTable, type TableFacts } from '../catalog/table.js';
import { isIndexed } from '../catalog/column-index.js';
import { candidateOf, orderOf, readBoundary } from '../catalog/row-order.js';
import { readStatistics } from '../catalog/statistics.js';
import { publicationMissing, readPublishedTables } from '../catalog/publication.js';
import { checkRowsVisible } from '../catalog/row-security.js';
import { pickRows, textRows, withoutTimeout } from '../connection/connection.js';
import { LargeObjectMapper } from '../protocol/large-objects.js';
import { BASE_TYPES } from '../protocol/row-mapper.js';
import { logEnd } from '../prune/log-end.js';
import { PostgresSourceError } from '../config/errors.js';
import { scanInSteps, whenUnlocked } from './give-way.js';
import { readHorizon, readRowTerms, tallyOf, tallyTable, type RowTerms } from './recent-rows.js';
import type { SessionRequest } from '../continuity/session-request.js';

type Cells = (string | null)[];

export interface OutboxRequest extends SessionRequest {
  /** See `HorizonOutbox.giveWay`. */
  readonly givesWay?: boolean;
}

/** Rows in one fetch. Only their ids are kept, because the id's column can be the payload. */
const ID_PAGE = 5_000;
/**
 * The id's type has no equality, no array type or no input as a parameter. Or an id is not a value of that type (class
 * 22), like one of a dropped tenant, or one from before the type was changed.
 */
const NOT_COMPARABLE = /^(42883|42704|0A000|22...)$/;

/** Types without an order, which an id can have. */
const UNSORTABLE = /^(json|xml|point|xid|cid)$/;

/** Queries of the outbox table. They work without the slot. */
export class PostgresOutboxSession implements OutboxSession {
  readonly table: string;
  readonly order: string;
  readonly #sql: pg.Client;
  readonly #outbox: OutboxTable;
  readonly #facts: TableFacts;
  readonly #mapper: LargeObjectMapper;
  readonly #orderBy: string;
  readonly #known: KnownOrder;
  /** The caller has begun a transaction, which a scan must not end. */
  readonly #isInSnapshot: boolean;
  readonly #givesWay: boolean;
  /** The publication, if its row filter leaves rows to other pipelines. */
  readonly #filteredBy: string | null;
  /** The columns' names and types when they were last found unchanged. */
  #checkedColumns: string | null | undefined;

  constructor(
    sql: pg.Client,
    { table: facts, outbox }: MappedTable,
    { config, publication, givesWay = false }: OutboxRequest,
    boundaries?: Boundaries,
    isInSnapshot = false,
  ) {
    this.#isInSnapshot = isInSnapshot;
    this.#givesWay = givesWay;
    this.#filteredBy = config.filtered ? publication : null;
    this.table = facts.name;
    this.#sql = sql;
    this.#outbox = outbox;
    this.#facts = facts;
    this.#mapper = new LargeObjectMapper(outbox, facts.name, facts.columns, config.nullKey);
    this.#known = orderOf({ table: facts, outbox });
    const unique = hasIdPath(outbox) ? facts.primaryKey : [outbox.id];
    const names = [...new Set([...this.#known.columns, ...this.#known.proposed, ...unique])];
    const terms = names.map((name) => {
      const { typeName = '', isNullable = false } =
        facts.columns.find((column) => column.name === name) ?? {};
      const sqlName = quoteName(name) + (UNSORTABLE.test(typeName) ? '::text' : '');
      // No column follows the id, so it also sorts the rows that are older than the counter.
      const term = sortTerm(name, sqlName, name === outbox.id ? null : boundaries?.get(facts.name));
      return isNullable || term !== sqlName ? `${term} nulls first` : term;
    });
    this.order = names.join(', ') || 'storage';
    this.#orderBy = terms.join(', ') || 'ctid';
  }

  async rows(ids: readonly string[], keeps: KeepsRow): ReturnType<OutboxSession['rows']> {
    const names = this.#facts.columns.map(({ name }) => name);
    const idIndex = names.indexOf(this.#outbox.id);
    const kept = (id: string, cells: Cells): Cells | null => (keeps(id, rowBytes(cells)) ? cells : null);
    const rows = await this.#unchecked(names, ids, kept).catch(async (error: unknown) => {
      // A failed scan has left its transaction open.
      await this.#sql.query('rollback');
      await this.#checkUnchanged();
      throw error;
    });
    await this.#checkUnchanged();
    const found = new Map<string, (reference: RowReference) => OutboxEvent>();
    for await (const page of this.#mapper.load(this.#sql, rows))
      for (const cells of page) {
        const id = this.#idOf(cells[idIndex]) ?? '';
        if (this.#mapper.indexes.length === 0 || keeps(id, rowBytes(cells)))
          found.set(id, (reference) => this.#event(cells, reference));
      }
    return found;
  }

  remap(events: readonly OutboxEvent[]): Promise<(OutboxEvent | null)[]> {
    return Promise.resolve(
      events.map((event) => {
        const cells = this.#mapper.valuesOf(event.columns);
        return cells && this.#event(cells, event);
      }),
    );
  }

  async ids(ids: readonly string[]): Promise<string[]> {
    return (await this.#byId([], ids)).map(([id]) => id);
  }

  async hasRowsWithoutId(): Promise<boolean> {
    const id = quoteName(this.#outbox.id);
    const narrowed = hasIdPath(this.#outbox) ? '' : ` and ${id} is null limit 1`;
    const select = `select ${id} from ${this.#facts.sqlName} where ${await this.#published()}${narrowed}`;
    let found = false;
    for await (const page of this.#pages(select, ([cell]) => this.#idOf(cell) === null))
      found ||= page.includes(true);
    return found;
  }

  /**
   * Reading the sequence needs a privilege. But an index has only its first page until a row is inserted, and never shrinks in the same
   * file. A `TRUNCATE`, which can restart the counter, gives it another file.
   */
  async hasFirstRow(): Promise<boolean> {
    const [{ oid, sqlName }, { counter }] = [this.#facts, this.#known];
    if (counter === null) return false;
    const text = `select from pg_index join pg_class on oid = indexrelid where indrelid = $1::oid and indisprimary and relfilenode = oid
      and (pg_relation_size(oid) = current_setting('block_size')::int or exists (select from ${sqlName} where ${quoteName(counter)} in (1, ${String(FIRST_INSERT)})))`;
    return (await textRows(this.#sql, { text, values: [oid] })).length > 0;
  }

  async orderValues(ids: readonly string[]): Promise<OrderedRows[]> {
    return [await orderedRows(await this.#ordered(), ids)];
  }

  async boundaries(recorded: Boundaries): Promise<Boundaries> {
    const mapped = { table: this.#facts, outbox: this.#outbox };
    return new Map([[this.table, await readBoundary(this.#sql, mapped, recorded)]]);
  }

  async sizes(): Promise<TableSize[]> {
    return [await tableSize(await this.#ordered())];
  }

  async stamps(): Promise<TableStamp[]> {
    const text = 'select pg_relation_filenode($1::oid), extract(epoch from clock_timestamp()) * 1000';
    const { oid } = this.#facts;
    const [[storage, now] = []] = await textRows(this.#sql, { text, values: [oid] });
    const found = { identity: String(oid), storage: storage ?? '', now: Number(now) };
    return [tableStamp(await this.#ordered(), found)];
  }

  async dates(ids: readonly string[]): Promise<Map<string, number>> {
    return rowDates(await this.#ordered(), ids, async (column) => {
      if (
        this.#facts.columns.find(({ name }) => name === column)?.typeName.endsWith('with time zone') === true
      )
        return 0;
      // This session has UTC. The log's zone is usually the one that other sessions get.
      const text = `select extract(epoch from (now() at time zone 'UTC') - (now() at time zone current_setting('log_timezone')))`;
      return Number((await textRows(this.#sql, { text }))[0]?.[0]) * 1_000;
    });
  }

  snapshot(): AsyncGenerator<readonly string[]> {
    return this.scan('insertion');
  }

  async horizon(): ReturnType<HorizonOutbox['horizon']> {
    // A large object changes without its row. Without an index of the id, which one inside a document never has, each look-up of rows
    // would scan and lock the table.
    const isPossible =
      this.#mapper.indexes.length === 0 &&
      !hasIdPath(this.#outbox) &&
      (await this.#ordered()).idIndex === null;
    return isPossible ? readHorizon(this.#sql, this.#facts) : null;
  }

  async *scanSince(horizon: bigint | null): AsyncGenerator<RecentPage> {
    const [sql, id] = [this.#sql, quoteName(this.#outbox.id)];
    const readTerms = (): Promise<RowTerms> => readRowTerms(sql, this.#facts, this.#outbox, horizon);
    const from = await this.#fromRows();
    if (this.#givesWay || horizon === null) {
      for await (const page of scanInSteps(sql, { table: this.#facts, id, from, readTerms }))
        yield { ...page, ids: page.ids.flatMap((cell) => this.#idOf(cell) ?? []) };
      await checkRowsVisible(sql, this.#facts);
      return;
    }
    await sql.query('begin isolation level repeatable read read only');
    // The first query takes the snapshot. If the lock came later, a rewritten table could look empty.
    await sql.query(`lock table ${this.#facts.sqlName} in access share mode`);
    const terms = await readTerms();
    const { all, first } = await tallyTable(sql, from, terms);
    await checkRowsVisible(sql, this.#facts);
    yield { ids: [], recent: NO_ROWS, older: all };
    if (first !== null) {
      // The first sort key keeps the planner from walking an index through the whole table.
      const select = `select ${id}, ${terms.hash} ${from} and ctid >= ${postgresLiteral(first)}::tid and ${terms.isRecent}
        order by tableoid is null, ${this.#orderBy}`;
      for await (const page of this.#pages(select, (cells) => cells, ID_PAGE, true)) {
        const recent = tallyOf(page.map(([, hash]) => hash));
        yield {
          ids: page.flatMap(([cell]) => this.#idOf(cell) ?? []),
          recent,
          older: addTallies(NO_ROWS, recent, -1),
        };
      }
    }
    await sql.query('commit');
  }

  async tally(ids: readonly string[], horizon: bigint | null): Promise<RowTally> {
    const { hash, isRecent } = await readRowTerms(this.#sql, this.#facts, this.#outbox, horizon);
    const term = `case when ${isRecent} and ${await this.#published()} then ${hash} end`;
    return tallyOf(await this.#unchecked([this.#outbox.id], ids, (_, [, found = null]) => found, term));
  }

  async #fromRows(): Promise<string> {
    return `from ${this.#facts.sqlName} where ${quoteName(this.#outbox.id)} is distinct from null and ${await this.#published()}`;
  }

  async *scan(rows: ScannedRows): AsyncGenerator<readonly string[]> {
    if (this.#givesWay && rows === 'all' && (await this.horizon()) !== null) {
      for await (const { ids } of this.scanSince(null)) if (ids.length > 0) yield ids;
      return;
    }
    const id = quoteName(this.#outbox.id);
    const filter = rows === 'filtered-out' ? ` and ${filteredOut(this.#outbox)}` : '';
    const order = rows === 'insertion' ? ` order by ${this.#orderBy}` : '';
    const from = `${await this.#fromRows()}${filter}`;
    const hasLists = this.#hasIntegerKey() && (order === '' || this.#orderBy === id);
    const pages = hasLists
      ? this.#pages(idLists(id, from), ([list = null]) => list, 1)
      : this.#pages(`select ${id} ${from}${order}`, ([cell]) => this.#idOf(cell));
    for await (const page of readAhead(pages))
      yield hasLists
        ? (page[0]?.split(',') ?? []).map((cell) => this.#idOf(cell)).filter((text) => text !== null)
        : page;
  }

  /** Describing the table, or its policies, takes longer than reading a page of its rows. */
  async #checkUnchanged(): Promise<void> {
    const text = `select array_agg((attname, atttypid, attgenerated) order by attnum), row_security_active($2::oid)
      from pg_attribute where attrelid = to_regclass($1) and attnum > 0`;
    const values = [this.#facts.sqlName, this.#facts.oid];
    const [[columns = null, hasPolicies] = []] = await textRows(this.#sql, { text, values });
    if (columns !== this.#checkedColumns) await checkUnchanged(this.#sql, this.#facts, this.#outbox);
    this.#checkedColumns = columns;
    if (hasPolicies !== 'f') await checkRowsVisible(this.#sql, this.#facts);
  }

  #hasIntegerKey(): boolean {
    const { columns, primaryKey } = this.#facts;
    const column = columns.find(({ name }) => name === this.#outbox.id && primaryKey.join() === name);
    return (
      column !== undefined && !hasIdPath(this.#outbox) && /counter|integer/.test(candidateOf(column).kind)
    );
  }

  async *#pages<T>(
    select: string,
    pick: (cells: Cells) => T | null,
    size = ID_PAGE,
    isInSnapshot = this.#isInSnapshot,
  ): AsyncGenerator<T[]> {
    // Read committed takes the cursor's snapshot after the table's lock, so a rewritten table does not look empty.
    if (!isInSnapshot) await this.#sql.query('begin isolation level read committed read only');
    await this.#sql.query(withoutTimeout(`declare strandline_scan no scroll cursor for ${select}`));
    await checkRowsVisible(this.#sql, this.#facts);
    const fetch = withoutTimeout(`fetch ${String(size)} from strandline_scan`);
    for (let page; (page = await pickRows(this.#sql, fetch, pick)).count > 0;) yield page.rows;
    await this.#sql.query(isInSnapshot ? 'close strandline_scan' : 'commit');
  }

  /** Throws what reading and scanning would throw. It reads one row, whatever the size of the table. */
  async probe(): Promise<void> {
    const { columns, sqlName } = this.#facts;
    const select = `select ${columns.map(({ name }) => quoteName(name)).join(', ')} from ${sqlName}`;
    const text = `(${select} order by ${this.#orderBy} limit 0) union all (${select} limit 1)`;
    await this.#mapper.load(this.#sql, await textRows(this.#sql, { text })).next();
  }

  logEnd(): Promise<Position> {
    return logEnd(this.#sql);
  }

  async #ordered(): Promise<OrderedTable> {
    const sql = this.#sql;
    const { oid, sqlName, columns, partitioned } = this.#facts;
    const { id } = this.#outbox;
    return {
      table: this.table,
      outbox: this.#outbox,
      known: this.#known,
      columns: columns.map(candidateOf),
      read: (names, ids) => this.#byId(names, ids),
      estimateRows: async () => (await readStatistics(sql, [oid])).get(oid)?.rows ?? 0,
      idIndex: (await isIndexed(sql, oid, id))
        ? null
        : `create index ${partitioned ? '' : 'concurrently '}on ${sqlName} (${quoteName(id)});`,
    };
  }

  async #published(): Promise<string> {
    if (this.#filteredBy === null) return 'true';
    const published = (await readPublishedTables(this.#sql, this.#filteredBy, [this.table])).get(this.table);
    if (published === undefined)
      throw publicationMissing(this.#filteredBy, [{ table: this.#facts, outbox: this.#outbox }]);
    return `(${published.filter ?? 'true'})`;
  }

  #idOf(cell: string | null | undefined): string | null {
    return this.#mapper.fields.idOf(cell ?? null);
  }

  /** The server filters the ids that it can extract. Those in text, bytes or nested strings are compared here. */
  async #byIdPath<T>(
    columns: readonly string[],
    ids: readonly string[],
    pick: (cells: Cells) => T | null,
  ): Promise<T[]> {
    const { id, selectors } = this.#outbox;
    const array = (items: readonly (string | number)[]): string =>
      `array[${items.map((item) => postgresLiteral(String(item))).join(', ')}]::text[]`;
    const isJson = this.#facts.columns.some(({ name, typeName }) => name === id && typeName === 'jsonb');
    const extracted = `(${quoteName(id)} #>> ${array(selectors?.id.path ?? [])})`;
    const where = isJson ? ` where ${extracted} = any(${array(ids)}) or ${extracted} is null` : '';
    const select = `select ${columns.map(quoteName).join(', ')} from ${this.#facts.sqlName}${where}`;
    const found: T[] = [];
    for await (const page of this.#pages(select, pick)) found.push(...page);
    return found;
  }

  /** The id and some columns of each row. */
  async #byId(columns: readonly string[], ids: readonly string[]): Promise<[string, ...Cells][]> {
    const withId = (id: string, [, ...cells]: Cells): [string, ...Cells] => [id, ...cells];
    const rows = await this.#unchecked([this.#outbox.id, ...columns], ids, withId);
    await checkRowsVisible(this.#sql, this.#facts);
    return rows;
  }

  /**
   * Holds only the results of `keep`. The caller must rule out that a policy has hidden rows.
   *
   * @param term an expression that follows the columns, unless the id has a path
   */
  #unchecked<T>(
    columns: readonly string[],
    ids: readonly string[],
    keep: (id: string, cells: Cells) => T | null,
    term?: string,
  ): Promise<T[]> {
    const wanted = hasIdPath(this.#outbox) ? new Set<string | null>(ids) : null;
    const index = columns.indexOf(this.#outbox.id);
    const pick = (row: Cells): T | null => {
      const found = this.#idOf(row[index]);
      return wanted?.has(found) === false ? null : keep(found ?? '', row);
    };
    if (wanted !== null) return this.#byIdPath(columns, ids, pick);
    const isBytes = this.#facts.columns.some(
      ({ name, typeOid }) => name === this.#outbox.id && typeOid === BASE_TYPES.get('bytea'),
    );
    const cells = ids.map((id) => {
      const digits = isBytes ? uuidDigits(id) : null;
      return digits === null ? id : `\\x${digits}`;
    });
    const select = async (operand: string): Promise<T[]> => {
      const text = `select ${columns
        .map(quoteName)
        .concat(term ?? [])
        .join(', ')} from ${this.#facts.sqlName} where ${operand} = any($1)`;
      // Without an index on the id this reads the whole table.
      const read = async (): Promise<T[]> =>
        (await pickRows(this.#sql, { ...withoutTimeout(text), values: [cells] }, pick)).rows;
      return this.#givesWay ? whenUnlocked(this.#sql, read) : read();
    };
    const id = quoteName(this.#outbox.id);
    return select(id).catch((error: unknown) => {
      if (!NOT_COMPARABLE.test(codeOf(error))) throw error;
      return select(`${id}::text`);
    });
  }

  #event(cells: readonly (string | null)[], { position, transaction }: RowReference): OutboxEvent {
    const context = { xid: Number(transaction.id), commitMicros: 0n, commitTime: transaction.commitTime };
    return this.#mapper.fromValues(cells, { position, context, ordinal: transaction.ordinal });
  }
}

/**
 * A query for the values of an integer primary key, in order, with many in each row. The driver takes three times as long for a row
 * for each id. As one statement it has one snapshot, and a cursor runs its recursion one row at a time.
 */
function idLists(id: string, from: string): string {
  const list = (after: string): string => `select max(id), string_agg(id::text, ',' order by id)
    from (select ${id} ${from} ${after} order by ${id} limit ${String(ID_PAGE)}) as page (id) having count(*) > 0`;
  return `with recursive strandline_lists (last, ids) as ((${list('')}) union all
    select next.* from strandline_lists, lateral (${list(`and ${id} > strandline_lists.last`)}) as next)
    select ids from strandline_lists`;
}

/** Explains why the server refused a query of the table. */
export function queryError(
  cause: Error,
  table: string,
  isSeveral: boolean,
  role: string,
): PostgresSourceError {
  if (postgresErrorKind(cause) === 'privilege') {
    return new PostgresSourceError(
      'PG_PRIVILEGE',
      `The server denied reading the table ${table} (${cause.message}).`,
      advise`${isSeveral ? advise`Run ${strandline('doctor')}, and then the grants that it prints.` : `Run: grant select on ${table} to ${role};`} With row-level security, the role also needs bypassrls or a policy, which ${strandline('doctor')} prints.`,
      { cause },
    );
  }
  return new PostgresSourceError(
    'PG_QUERY',
    `The server refused a query of the table ${table} (${cause.message}).`,
    'Check the column names and conditions in outbox: { … }.',
    { cause, transient: mayPass(postgresErrorKind(cause)) },
  );
}
