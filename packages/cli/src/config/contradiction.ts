/*
 * If production's URL is still exported, `erase --dotenv .env.staging` would delete production's rows. It does not matter whether the
 * config names the variable, because a handler or a client library may read it long after the command has begun.
 */
import { statSync } from 'node:fs';
import { StrandlineError } from '@strandline/core';
import { readTextFile } from '@strandline/core/files';

export type Variables = Readonly<Record<string, string | undefined>>;

/** A URL, or `a:9092,b:9092`, which stands for one in Kafka. */
const ADDRESS = /^(?!file:)[a-z][\w+:.-]*:\/\/|^(?!\d+:)([\w.-]+|\[[\da-f:]+\]):\d{2,5}(,|$)/i;
/** Other addresses, and the parts from which a driver or a config puts a URL together, such as PGHOST and DB_NAME. */
const ADDRESS_NAME =
  /(^|_)(URL|URI|DSN|ARN|TOPIC|BROKER|ENDPOINT)S?$|_(HOST|SERVER|ADDR|ADDRESS)S?$|(^|_)(PG|DB|DATABASE|POSTGRES|MYSQL|MARIADB|REDIS)(_?(HOST|PORT|NAME|DB|DATABASE))?$/i;
/** These describe the machine or the process, whichever environment it works on. */
const OF_MACHINE = /_proxy$|^(npm_|OTEL_|STRANDLINE_ADMIN$)/i;

/** Throws `PIPELINE_CONFIG` if an address is exported with another value than the file's, unless it is another login to that database. */
export async function refuseContradiction(
  file: string,
  saved: Variables,
  exported: Variables,
): Promise<void> {
  const names: string[] = [];
  for (const name of new Set(Object.keys(saved).map((key) => key.replace(/_FILE$/, '')))) {
    const theirs = valueOf(exported, name);
    const ours = theirs === '' ? '' : valueOf(saved, name);
    if (ours === '' || ours === theirs || OF_MACHINE.test(name)) continue;
    if (!ADDRESS_NAME.test(name) && !ADDRESS.test(ours) && !ADDRESS.test(theirs)) continue;
    // Imported lazily, because it loads the SQL package.
    if (!(await import('./same-database.js')).isSameDatabase(ours, theirs)) names.push(name);
  }
  if (names.length === 0) return;
  const set = names.flatMap((name) => [name, `${name}_FILE`]).filter((name) => name in exported);
  throw new StrandlineError(
    'PIPELINE_CONFIG',
    `${file} contradicts the exported ${names.join(', ')}, so the command could act on another environment. Nothing was changed.`,
    `Run \`unset ${set.join(' ')}\`, also for any secret that you exported with it, and repeat the command. ` +
      "To use the exported values, export all of the config's variables, and name no env file.",
  );
}

/** The value that `env()` would read. A secret file that cannot be read stands for itself, as does a log or a device. */
export function valueOf(variables: Variables, name: string): string {
  const plain = (key: string): string => (variables[key] ?? '').trim().replace(/^(['"])(.*)\1$/, '$2');
  const [value, file] = [plain(name), plain(`${name}_FILE`)];
  if (value !== '' || file === '') return value;
  try {
    const stats = statSync(file);
    return stats.isFile() && stats.size <= 16_384 ? readTextFile(file).trim() : file;
  } catch {
    return file;
  }
}
