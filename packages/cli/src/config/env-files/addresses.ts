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

export function isHostList(value: string): boolean {
  return HOSTS_VALUE.test(value);
}

/** The kind, hosts and name of the database that a URL leads to, without the login. Null for any other address. */
export function databaseIn(url: string): string | null {
  const [, kind, place, query = ''] =
    /^(postgres|mysql|mariadb)\w*:\/\/(?:[^/?]*@)?([^?#]*)(?:\?(.*))?$/.exec(url) ?? [];
  if (kind === undefined) return null;
  const overrides = query.split('&').filter((one) => /^(host|port|db|dbname|database|socket\w*)=/.test(one));
  return [kind, place, ...overrides].join(' ');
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
