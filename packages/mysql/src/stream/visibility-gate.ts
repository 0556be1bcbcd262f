import { setTimeout as sleep } from 'node:timers/promises';
import { visibilityDelay } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { readGtidVariable, snapshotPosition } from '../catalog/binlog.js';
import type { ServerFacts } from '../catalog/server.js';
import type { SourceTables } from '../catalog/source-tables.js';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import { parseExecuted } from '../position/gtids.js';
import { compareFiles } from '../position/position.js';
import type { MysqlPending } from '../protocol/pending.js';
import { RowProbe } from './row-probe.js';

type Visible = (context: TransactionContext) => boolean;

/**
 * Detects when other sessions can see a transaction; the dump can deliver it earlier.
 *
 * MySQL adds a GTID to `gtid_executed` once the engine has committed. MariaDB advances its GTID position before that,
 * but reports the binlog file and offset that a snapshot would have. They are compared as they are, because
 * `binlog_gtid_pos()` reads the whole file before MariaDB 11.4. MySQL without GTIDs reports neither, so a row of
 * the transaction is looked up; InnoDB commits in the order of the log.
 */
export class VisibilityGate {
  readonly #sql: MysqlClient;
  readonly #facts: ServerFacts;
  readonly #tables: SourceTables;
  readonly #probes = new Map<string, RowProbe | undefined>();
  readonly #pending: MysqlPending;
  #visible: Visible = () => false;

  constructor(sql: MysqlClient, facts: ServerFacts, tables: SourceTables, pending: MysqlPending) {
    this.#sql = sql;
    this.#facts = facts;
    this.#tables = tables;
    this.#pending = pending;
  }

  readonly isVisible: Visible = (context) => this.#visible(context);

  /** Resolves once the transaction is visible or `interrupted` returns true; rejects when the session breaks. */
  async untilVisible(context: TransactionContext, interrupted: () => boolean): Promise<void> {
    for (let round = 0; !this.isVisible(context) && !interrupted(); round += 1) {
      const delay = visibilityDelay(round);
      if (delay > 0) await sleep(delay);
      this.#visible = await this.#poll(round);
    }
  }

  #poll(round: number): Promise<Visible> {
    if (this.#facts.flavour === 'mariadb') return this.#pollMariadb();
    return this.#facts.gtids ? this.#pollMysql() : this.#probeRow(round === 0 ? 'newest' : 'oldest');
  }

  /**
   * If the newest row has committed, so has the whole backlog. While it has not, the oldest row is probed so that
   * committed rows are not delayed.
   */
  async #probeRow(which: 'oldest' | 'newest'): Promise<Visible> {
    const waiting = this.#pending.peek(which);
    const end = waiting?.context.at;
    if (waiting === null || end === undefined) return this.#visible;
    if (!(await this.#isCommitted(waiting.event))) return this.#visible;
    return ({ at }) => at === undefined || compareFiles(at, end) <= 0;
  }

  /** True for a table whose id has no index, which cannot be probed. */
  async #isCommitted({ indexedValue, table: label }: MysqlEvent): Promise<boolean> {
    const table = this.#tables.outboxes?.byLabel(label)?.table ?? this.#tables.table;
    const probe =
      this.#probes.get(label) ?? (table?.indexedId && new RowProbe(this.#sql, table, table.indexedId));
    this.#probes.set(label, probe);
    return (await probe?.isCommitted(indexedValue)) ?? true;
  }

  async #pollMysql(): Promise<Visible> {
    const executed = parseExecuted('mysql', await readGtidVariable(this.#sql, 'gtid_executed'));
    return (context) => executed.contains(context.split ?? context.id);
  }

  async #pollMariadb(): Promise<Visible> {
    const end = await snapshotPosition(this.#sql);
    return ({ at }) => at === undefined || compareFiles(at, end) < 0;
  }
}
