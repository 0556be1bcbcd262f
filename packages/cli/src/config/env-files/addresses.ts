/* An address is a variable that leads to a server, a queue or a topic. Its value tells one environment from another. */
import { statSync } from 'node:fs';
import { readTextFile } from '@strandline/core/files';

export type Variables = Readonly<Record<string, string | undefined>>;

/** The variable with the role's URL in a new config. DATABASE_URL is the application's, and the handler's client reads it. */
export const ROLE_VARIABLE = 'STRANDLINE_DATABASE_URL';

const ADDRESS_NAME = /(^|_)(URL|URI|DSN|ARN|TOPIC|BROKER|ENDPOINT)S?$|_(HOST|SERVER|ADDR|ADDRESS)S?$/i;
const URL_VALUE = /^(?!file:)[a-z][\w+:.-]*:\/\//i;
/** `a:9092,b:9092`, and not the time `10:30`. */
const HOSTS_VALUE = /^(?!\d+:)([\w.-]+|\[[\da-f:]+\]):\d{2,5}(,|$)/i;
/** A driver or a config puts an address together from these, such as PGHOST and DB_NAME. */
const PART_NAME = /(^|_)(PG|DB|DATABASE|POSTGRES|MYSQL|MARIADB|REDIS)(_?(HOST|PORT|NAME|DB|DATABASE))?$/i;
/** These describe the machine or the process, whichever environment it works on. */
const OF_MACHINE = /_proxy$|^(npm_|OTEL_|STRANDLINE_ADMIN$)/i;
/** Bytes. A variable that ends in `_FILE` may also name a log or a device. */
const MAX_SECRET_SIZE = 16_384;

/** Each address as `env()` would read it, under its name without `_FILE`. An empty value is unset. */
export function addressesOf(variables: Variables): ReadonlyMap<string, string> {
  const addresses = new Map<string, string>();
  for (const key of Object.keys(variables)) {
    const name = key.replace(/_FILE$/, '');
    const value = plain(variables[name]) || secretIn(plain(variables[`${name}_FILE`]));
    const isAddress = ADDRESS_NAME.test(name) || URL_VALUE.test(value) || isHostList(value);
    if (value !== '' && isAddress && !OF_MACHINE.test(name)) addresses.set(name, value);
  }
  return addresses;
}

/**
 * The addresses of an env file, and the parts of one, that exported variables would replace. If production's URL is still exported,
 * `erase --dotenv .env.staging` would delete production's rows.
 *
 * It does not matter whether the config names the variable. A handler or a client library may read it long after the command has begun.
 */
export function contradicted(saved: Variables, exported: Variables): string[] {
  const used = { ...saved, ...exported };
  // The file's NAME would hide an exported NAME_FILE.
  const addresses = new Map([...addressesOf(used), ...addressesOf(exported)]);
  const whole = [...addressesOf(saved)].filter(
    ([name, own]) => !isSameAddress(own, addresses.get(name) ?? ''),
  );
  const parts = Object.keys(saved).filter(
    (name) => PART_NAME.test(name) && !addresses.has(name) && plain(saved[name]) !== plain(used[name]),
  );
  return [...new Set([...whole.map(([name]) => name), ...parts])];
}

/** Another login to the same database and schema is the same address, unless a gateway routes by its suffix, as in `role.project`. */
export function isSameAddress(one: string, other: string): boolean {
  const [first, second] = [one, other].map((url) => /\/\/[^:/@]*?(?:\.|%40)([^:/@]+)[^/]*@/.exec(url)?.[1]);
  const isRoutedApart = first !== undefined && second !== undefined && first !== second;
  return placeOf(one) === placeOf(other) && !isRoutedApart;
}

function placeOf(address: string): string {
  // Prisma writes the default schema into its URLs.
  const schemas = address.match(/(?<=[?&](schema|currentSchema|search_path)=)(?!public(&|$))[^&]*/gi) ?? [];
  return [databaseIn(address) ?? address, ...schemas].join(' ');
}

export function isHostList(value: string): boolean {
  return HOSTS_VALUE.test(value);
}

/** The kind, hosts and name of the database that a URL leads to, without the login. Null for any other address. */
export function databaseIn(url: string): string | null {
  const [, kind, login, place = '', query = ''] =
    /^(postgres|mysql|mariadb)\w*:\/\/(?:([^/?:]*)[^/?]*@)?([^?#]*)(?:\?(.*))?$/.exec(url) ?? [];
  if (kind === undefined) return null;
  const parameters = query.split('&');
  const overrides = parameters.filter((one) =>
    /^(host|port|db|dbname|database|options|socket\w*)=/.test(one),
  );
  // Postgres takes the login's name for a database that the URL does not name.
  const isImplied = kind === 'postgres' && !/\/./.test(place);
  const implied = isImplied ? [login, ...parameters.filter((one) => one.startsWith('user='))] : [];
  return [kind, place, ...overrides, ...implied].join(' ');
}

function plain(value = ''): string {
  return value.trim().replace(/^(['"])(.*)\1$/, '$2');
}

/** A file that cannot be read stands for itself: the variable is set all the same. */
function secretIn(file: string): string {
  if (file === '') return '';
  try {
    const stats = statSync(file);
    return stats.isFile() && stats.size <= MAX_SECRET_SIZE ? readTextFile(file).trim() : file;
  } catch {
    return file;
  }
}
