import { databaseOf, givesSameKeys } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { parseUrl, schemasOfUrl } from '@strandline/sql';

const PORTS: Readonly<Record<string, string>> = {
  postgres: '5432',
  mysql: '3306',
  redis: '6379',
  rediss: '6379',
};

/** Whether two URLs are logins to one database and schema. A gateway may route by a login's suffix, as in `role.project`. */
export function isSameDatabase(one: string, other: string): boolean {
  const [first, second] = [databaseIn(one), databaseIn(other)];
  if (first === null || first.place !== second?.place) return false;
  return first.suffix === second.suffix || first.suffix === undefined || second.suffix === undefined;
}

/** Why a key may name other events in one pipeline than in the other. Null if the config shows that it names the same. */
export function differenceOf({ source: one }: Pipeline, { source: other }: Pipeline): string | null {
  if (one === other) return null;
  const [first, second] = [one, other].map((source) => {
    const database = databaseOf(source);
    const { url, database: name } = database?.settings() ?? {};
    return database && (url ?? `${database.kind} ${database.address} ${name ?? ''}`);
  });
  if (first === undefined || second === undefined || (first !== second && !isSameDatabase(first, second)))
    return 'their sources do not name the same database';
  if (givesSameKeys(one.keyMapping, other.keyMapping)) return null;
  const [own, others] = [one, other].map(({ keyMapping }) => keyMapping?.description ?? 'unknown');
  return own === others
    ? 'each computes its keys with code of its own'
    : `their keys are ${String(own)}, and ${String(others)}`;
}

/** Null for any text that is not the URL of a database. */
export function databaseIn(text: string): { name: string; place: string; suffix: string | undefined } | null {
  try {
    const { url, hosts } = parseUrl(text);
    const kind = url.protocol.slice(0, -1);
    const port = PORTS[kind];
    if (port === undefined) return null;
    const servers = hosts
      .toLowerCase()
      .split(',')
      .map((host) => (/:\d+$/.test(host) ? host : `${host}:${port}`));
    // Postgres takes the login's name for a database that the URL does not name.
    const name = url.pathname.slice(1) || (kind === 'postgres' ? url.username : '');
    const overrides = [...url.searchParams].filter(([key]) =>
      /^(host|port|db|dbname|database|options|socket\w*)$/.test(key),
    );
    // Prisma writes the default schema into its URLs.
    const place = JSON.stringify([
      kind,
      servers.sort(),
      name,
      overrides,
      schemasOfUrl(text).join() || 'public',
    ]);
    return { name, place, suffix: /(?:\.|%40)(.+)/.exec(url.username)?.[1] };
  } catch {
    return null;
  }
}
