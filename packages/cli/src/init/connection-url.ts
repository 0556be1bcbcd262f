import { hasReference, REFERENCE_RULE } from '@strandline/core/schemas';
import { SetupError, type ConnectionTarget } from '@strandline/source-kit/setup';
import { canonicalUrl, parseUrl, withHosts } from '@strandline/sql';

const PROTOCOLS: Readonly<Record<string, ConnectionTarget['protocol']>> = {
  'postgres:': 'postgres',
  'postgresql:': 'postgres',
  'mysql:': 'mysql',
};

const SHAPE =
  'Write it as postgres://user:password@host:5432/database or mysql://user:password@host:3306/database, with special characters percent-encoded.';

/**
 * Parses a connection string. Throws `SETUP_URL`, which omits the text because it may contain a password.
 *
 * @param password used if the string has none, such as the value of PGPASSWORD
 */
export function parseTarget(text: string, password?: string): ConnectionTarget {
  refuseReference(text, 'The connection string');
  return targetOf(text, password);
}

/**
 * Throws `SETUP_URL` for an unexpanded reference. Call it before a password is taken from the URL, or the URL is saved: both encode the
 * dollar sign, so that the config would accept it.
 *
 * @param name what the message calls the URL
 */
export function refuseReference(url: string, name: string): void {
  if (hasReference(url))
    throw new SetupError('SETUP_URL', `${name} ${REFERENCE_RULE}.`, 'Correct it, and repeat the command.');
}

function targetOf(text: string, password?: string): ConnectionTarget {
  const { url, hosts } = parse(canonicalUrl(text));
  const protocol = PROTOCOLS[url.protocol];
  if (protocol === undefined)
    throw new SetupError(
      'SETUP_URL',
      `The connection string begins with ${url.protocol}//, but Strandline reads only Postgres, MySQL and MariaDB.`,
      SHAPE,
    );
  // The sources and the SQL store accept only one scheme for each database.
  const spelled = parse(url.href.replace(/^[a-z]+:/, `${protocol}:`)).url;
  if (spelled.password === '' && password !== undefined && password !== '')
    spelled.password = encodeURIComponent(password);
  const database = decoded(spelled.pathname.slice(1));
  const user = decoded(spelled.username);
  if (user === '') throw new SetupError('SETUP_URL', 'The connection string names no user.', SHAPE);
  if (database === '') throw new SetupError('SETUP_URL', 'The connection string names no database.', SHAPE);
  const port = { postgres: '5432', mysql: '3306' }[protocol];
  const addresses = hosts.split(',').map((host) => (/:\d+$/.test(host) ? host : `${host}:${port}`));
  return {
    protocol,
    url: withHosts(spelled.href, hosts),
    user,
    target: `${addresses.join(',')}/${database}`,
  };
}

/** The URL of the same database for another user. With a null password, a different user's URL has none. */
export function urlOf(target: ConnectionTarget, role: string, password: string | null): string {
  const { url, hosts } = parse(target.url);
  if (decoded(url.username) !== role) {
    url.username = encodeURIComponent(role);
    url.password = '';
  }
  if (password !== null) url.password = encodeURIComponent(password);
  return withHosts(url.href, hosts);
}

/**
 * Compares a URL with the given one. It may list more hosts and have more parameters, but not another TLS mode than the
 * one given. An invalid URL counts as another server.
 */
export function relationTo(given: ConnectionTarget, text: string): 'same' | 'same server' | 'other server' {
  let other: ConnectionTarget;
  try {
    other = targetOf(text);
  } catch {
    return 'other server';
  }
  const [ours, theirs] = [placeOf(given), placeOf(other)];
  if (given.protocol !== other.protocol || !ours.hosts.every((host) => theirs.hosts.includes(host)))
    return 'other server';
  return ours.database === theirs.database && [undefined, theirs.tls].includes(ours.tls)
    ? 'same'
    : 'same server';
}

function placeOf({ target, url }: ConnectionTarget): {
  hosts: string[];
  database: string;
  tls: string | undefined;
} {
  const { url: parsed } = parse(url);
  const database = decoded(parsed.pathname.slice(1));
  return {
    hosts: target.slice(0, -database.length - 1).split(','),
    database,
    tls: [...parsed.searchParams].find(([name]) => /^ssl[-_]?mode$/i.test(name))?.[1].toLowerCase(),
  };
}

/** The user and password of a URL, empty where it has none. Throws `SETUP_URL`. */
export function loginOf(text: string): { readonly user: string; readonly password: string } {
  const { username, password } = parse(canonicalUrl(text)).url;
  return { user: decoded(username), password: decoded(password) };
}

/** Parameters that hold no secret. */
const OPEN_PARAMETERS =
  /^(ssl|ssl[-_]?(mode|ca|rootcert|accept)|tls|useSSL|uselibpqcompat|channel_binding|target_session_attrs|application_name|connect_timeout|family|db|schema|currentSchema)$/i;

/** Redacts a URL: the password becomes `<password>`, and the values of unknown parameters are hidden. */
export function shownUrl(text: string): string {
  let url: URL;
  let hosts: string;
  try {
    ({ url, hosts } = parseUrl(text));
  } catch {
    return '<…>';
  }
  const account = url.password === '' ? url.username : `${url.username}:<password>`;
  const query = [...url.searchParams].map(
    ([name, value]) => `${name}=${OPEN_PARAMETERS.test(name) ? value : '<…>'}`,
  );
  return [
    `${url.protocol}//`,
    account === '' ? '' : `${account}@`,
    `${hosts}${url.pathname}`,
    query.length === 0 ? '' : `?${query.join('&')}`,
  ].join('');
}

function parse(text: string): ReturnType<typeof parseUrl> {
  try {
    return parseUrl(text);
  } catch {
    // The cause is omitted, because it would show the URL with its password.
    throw new SetupError('SETUP_URL', 'The connection string is not a valid URL.', SHAPE);
  }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new SetupError(
      'SETUP_URL',
      'The connection string contains a % that does not start a percent-encoded character.',
      SHAPE,
    );
  }
}
