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
