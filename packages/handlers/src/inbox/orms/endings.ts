import { beforeCall } from '../common/before-call.js';
import { ignore } from '../common/database.js';
import { offers } from '../common/members.js';
import type { Sql } from '../common/sql.js';
import type { FindConnection } from './libraries/mysql2.js';
import { recognizeAll } from './libraries/recognize.js';
import type { Ending, Site } from './libraries/site.js';
import type { OrmTransaction } from './transactions.js';

/** Returns the promise for which the call must wait, or null to let it pass at once. */
export type EndingListener = (ending: Ending) => Promise<void> | null;

export interface EndingWatch {
  /** The transaction's `sql`, which also works while a call is waiting. */
  readonly sql: Sql;
  /** Removes the listener. */
  readonly stop: () => void;
}

/** Milliseconds by which a listener comes before the library's timer. Its statement need only be sent first. */
const HEAD_START = 20;

/** Of two transactions in an adapter's object, either could be the inbox's. */
function siteOf(given: unknown): Site | Promise<Site> | null {
  const sites = recognizeAll(given).flatMap(({ orm, tx }) => orm.siteOf?.(tx) ?? []);
  const owners = new Set(sites.map((site) => ('owner' in site ? site.owner : site)));
  return owners.size === 1 ? (sites[0] ?? null) : null;
}

/**
 * Calls the listener before the library ends this transaction, or never if the library is unknown. If a release of the library has
 * changed those calls, `canHoldCommit` finds that out at the start.
 */
export function watchEnding(
  { tx, sql, sqlVia, expiresAt }: OrmTransaction<unknown>,
  listener: EndingListener,
  findHidden: FindConnection,
): EndingWatch {
  let current: Sql = sql;
  let removals: (() => void)[] | null = [];
  const watch = ({ owner, methods, runSql, expire = ignore }: Site): void => {
    if (expiresAt !== undefined) {
      const left = Math.max(0, expiresAt - HEAD_START - performance.now());
      // The listener's statements are sent between the two timers.
      const timers = [(): void => void listener('release'), expire].map((step) =>
        setTimeout(step, left).unref(),
      );
      removals?.push(() => {
        for (const timer of timers) clearTimeout(timer);
      });
    }
    for (const [name, classify] of Object.entries(methods)) {
      if (!offers(owner, name)) continue;
      removals?.push(
        beforeCall(owner, name, (args) => {
          const ending = classify(...args);
          if (ending === null) return null;
          if (runSql !== undefined) current = sqlVia((_, text) => runSql(text));
          const wait = listener(ending);
          if (wait !== null) return wait.then(() => void (current = sql));
          current = sql;
          return null;
        }),
      );
    }
  };
  try {
    const site = siteOf(tx) ?? findHidden(sql);
    if (site instanceof Promise) site.then(watch).catch(ignore);
    else if (site !== null) watch(site);
  } catch {
    // A proxy may refuse unknown members, and MikroORM's global manager refuses to name a transaction. Both count as unknown.
  }
  const stop = (): void => {
    for (const remove of removals ?? []) remove();
    removals = null;
  };
  return { sql: (text) => current(text), stop };
}
