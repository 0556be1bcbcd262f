import { setTimeout as sleep } from 'node:timers/promises';
import { snapshotPosition, type ServerFacts } from '../catalog/server.js';
import { queryRows } from '../connection/connection.js';
import type { Session } from '../connection/session.js';
import type { TransactionContext } from '../position/event.js';
import { parseExecuted } from '../position/gtids.js';
import { compareFiles } from '../position/position.js';

/** Milliseconds between queries while a transaction stays invisible. The last delay repeats. */
const DELAYS = [0, 0, 1, 2, 5, 10, 20, 50, 100];

type Visible = (context: TransactionContext) => boolean;

/**
 * Tells when other sessions can see a transaction; the dump can deliver it earlier.
 *
 * MySQL adds a GTID to `gtid_executed` once the engine has committed. MariaDB advances its GTID position before that,
 * but a consistent snapshot reports its binlog file and offset. They are compared as they are, because
 * `binlog_gtid_pos()` reads the whole file before MariaDB 11.4.
 */
export class VisibilityGate {
  readonly #sql: Session;
  readonly #facts: ServerFacts;
  #visible: Visible = () => false;

  constructor(sql: Session, facts: ServerFacts) {
    this.#sql = sql;
    this.#facts = facts;
  }

  readonly isVisible: Visible = (context) => this.#visible(context);

  /** Resolves once the transaction is visible or `interrupted` returns true; rejects when the session breaks. */
  async untilVisible(context: TransactionContext, interrupted: () => boolean): Promise<void> {
    for (let round = 0; !this.isVisible(context) && !interrupted(); round += 1) {
      const delay = DELAYS[Math.min(round, DELAYS.length - 1)] ?? 0;
      if (delay > 0) await sleep(delay);
      this.#visible = await (this.#facts.flavour === 'mysql' ? this.#askMysql() : this.#askMariadb());
    }
  }

  async #askMysql(): Promise<Visible> {
    const [row] = await queryRows(this.#sql, 'select @@global.gtid_executed as executed');
    const executed = parseExecuted('mysql', row?.['executed'] ?? '');
    return ({ id }) => executed.contains(id);
  }

  async #askMariadb(): Promise<Visible> {
    await this.#sql.run('start transaction with consistent snapshot, read only');
    const end = await snapshotPosition(this.#sql);
    await this.#sql.run('commit');
    return ({ at }) => at === undefined || compareFiles(at, end) < 0;
  }
}
