import type { SqlSession } from './sql-session.js';

/** A number for each key. */
export type Versions = ReadonlyMap<string, number>;

/** The newest committed version of each order, which is also the number of its events. */
export function committedVersions(session: SqlSession): Promise<Versions> {
  return versionsOf(session, 'select k, version from orders');
}

/** The newest version of each order that has an effect. */
export function appliedVersions(session: SqlSession): Promise<Versions> {
  return versionsOf(session, 'select k, max(version) as version from effects group by k');
}

export const sumOf = (versions: Versions): number => [...versions.values()].reduce((sum, n) => sum + n, 0);

async function versionsOf(session: SqlSession, query: string): Promise<Versions> {
  return new Map((await session.query(query)).map(({ k, version }) => [String(k), Number(version)]));
}

/**
 * Throws unless each key's effects are its versions 1, 2, 3 and so on, which excludes a lost, repeated or reordered
 * event. It reads only the application's tables.
 *
 * @param blocked keys that must have no effect yet.
 */
export async function checkEffects(session: SqlSession, blocked: readonly string[]): Promise<void> {
  const effects = await session.query('select k, version from effects order by n');
  const committed = await committedVersions(session);
  const newest = new Map<string, number>();
  for (const effect of effects) {
    const [key, version] = [String(effect['k']), Number(effect['version'])];
    const previous = newest.get(key) ?? 0;
    const found = `Version ${String(version)} of the key ${key} has an effect`;
    if (blocked.includes(key)) throw new Error(`${found}, although the key is blocked.`);
    if (version !== previous + 1) throw new Error(`${found} directly after version ${String(previous)}.`);
    if (version > (committed.get(key) ?? 0)) throw new Error(`${found}, but was not committed.`);
    newest.set(key, version);
  }
}
