import { within } from '@strandline/core/timing';
import type { Statement } from '../database/dialect.js';
import type { GroupAccess } from '../database/group-access.js';
import { hashOf } from '../database/text.js';

/** Milliseconds without heartbeats after the server has refused one, as a Galera cluster does. */
const RETRY_AFTER = 60_000;
/** Milliseconds that a report or a stop waits for the session of the locks, which may be silent while the others work. */
const LONGEST_WAIT = 1_000;

/** A lock that this process holds, and the server session that holds it. */
interface Beat {
  readonly second: number;
  readonly session: number;
}

interface LockStatements {
  /** Takes the lock for this second and releases the last one. Selects `held` as 1 or 0, and `session`. */
  move(id: string, second: number, last: Beat): Statement;
  release(id: string, last: Beat): Statement;
  /** Selects the `second` of the newest lock, or 0. It need not find one before `from` or after `to`. */
  find(id: string, from: number, to: number): Statement;
}

/** The high half of an advisory lock's key. The low half is the second. */
const classOf = (id: string): number => hashOf(id).readUInt32BE() >>> 1;
const keyOf = (id: string, second: number): string => String((BigInt(classOf(id)) << 32n) | BigInt(second));
const LOCKS = "from pg_locks where locktype = 'advisory' and objsubid = 1 and classid::bigint = ?";

const POSTGRES: LockStatements = {
  // After a reconnect the former session may still have its lock, which this one cannot release.
  move: (id, second, last) => ({
    sql: `select pg_backend_pid() as session, case
      when pg_backend_pid() = ? then case when pg_try_advisory_lock_shared(?::bigint)
        then pg_advisory_unlock_shared(?::bigint)::int else 0 end
      when not exists (select ${LOCKS}) then pg_try_advisory_lock_shared(?::bigint)::int
      else 0 end as held`,
    values: [last.session, keyOf(id, second), keyOf(id, last.second), classOf(id), keyOf(id, second)],
  }),
  release: (id, last) => ({
    sql: 'select pg_advisory_unlock_shared(?::bigint) where pg_backend_pid() = ?',
    values: [keyOf(id, last.second), last.session],
  }),
  find: (id) => ({ sql: `select coalesce(max(objid::bigint), 0) as second ${LOCKS}`, values: [classOf(id)] }),
};

const prefixOf = (id: string): string => `strandline alive ${hashOf(id).toString('hex', 0, 8)} `;

const MYSQL: LockStatements = {
  move: (id, second, last) => ({
    sql: 'select 0 as session, get_lock(?, 0) as held, release_lock(?) as released',
    values: [prefixOf(id) + String(second), prefixOf(id) + String(last.second)],
  }),
  release: (id, last) => ({ sql: 'select release_lock(?)', values: [prefixOf(id) + String(last.second)] }),
  // Named locks cannot be listed. The oldest is tested first, so that a lock which moves meanwhile is still found.
  find(id, from, to) {
    const prefix = prefixOf(id);
    const seconds = Array.from({ length: to - from + 1 }, (_, index) => String(from + index));
    const tests = seconds.map((second) => `if(is_used_lock('${prefix}${second}') is null, 0, ${second})`);
    return { sql: `select greatest(0, ${tests.join(', ')}) as second`, values: [] };
  },
};

/**
 * Shows that a process is alive without writing to the database. Each heartbeat takes a session lock whose name has the
 * process's id and the server's time. The lock ends with the connection, and that of a frozen process grows old.
 */
export class Heartbeats {
  readonly #access: GroupAccess;
  readonly #locks: GroupAccess;
  readonly #moving = new Map<string, Promise<boolean>>();
  readonly #statements: LockStatements;
  readonly #beats = new Map<string, Beat>();
  #retryAt = 0;

  /** @param locks one session, which all pipelines of the process share */
  constructor(access: GroupAccess, locks: GroupAccess) {
    this.#locks = locks;
    this.#access = access;
    this.#statements = access.namespace.dialect.kind === 'postgres' ? POSTGRES : MYSQL;
  }

  /**
   * Returns false if other sessions cannot see the heartbeat. Never rejects.
   * @param second Unix seconds by the server's clock
   */
  async beat(id: string, second: number): Promise<boolean> {
    // The lock would stay in the pool, on a connection that the application gets next.
    if (this.#access.namespace.dialect.mayBePooled || performance.now() < this.#retryAt) return false;
    if (this.#moving.has(id)) return false;
    const moved = this.#move(id, second).finally(() => this.#moving.delete(id));
    this.#moving.set(id, moved);
    return (await within(LONGEST_WAIT, moved)) && moved;
  }

  async #move(id: string, second: number): Promise<boolean> {
    try {
      const last = this.#beats.get(id) ?? { second: 0, session: 0 };
      const { sql, values } = this.#statements.move(id, second, last);
      const [row] = await this.#locks.rows(sql, values);
      if (row?.['held'] === null) return false;
      const isHeld = Number(row?.['held']) === 1;
      const session = Number(row?.['session']);
      if (isHeld || session === last.session) this.#beats.set(id, { second, session });
      return isHeld;
    } catch {
      this.#retryAt = performance.now() + RETRY_AFTER;
      return false;
    }
  }

  get hasLocks(): boolean {
    return this.#beats.size + this.#moving.size > 0;
  }

  /** The session outlasts this store if another pipeline runs. */
  async endAll(): Promise<void> {
    await Promise.all([...this.#beats.keys(), ...this.#moving.keys()].map((id) => this.end(id)));
  }

  /** Never rejects: a lock that stays behind grows old. */
  async end(id: string): Promise<void> {
    await within(LONGEST_WAIT, this.#release(id)).catch(() => undefined);
  }

  async #release(id: string): Promise<void> {
    await this.#moving.get(id);
    const last = this.#beats.get(id);
    if (last === undefined) return;
    this.#beats.delete(id);
    const { sql, values } = this.#statements.release(id, last);
    await this.#locks.rows(sql, values);
  }

  /** The second of a process's last heartbeat, if that is from `from` on. Null if its connection has ended. */
  async last(id: string, from: number, now: number): Promise<number | null> {
    const { sql, values } = this.#statements.find(id, from, now + 1);
    const [row] = await this.#access.rows(sql, values);
    return Number(row?.['second']) || null;
  }
}
