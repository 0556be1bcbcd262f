/* For tests that edit the config of `strandline init`, which leaves most options to `defaults`. */
import type { OffsetStore } from '@strandline/core';
import { createHash } from 'node:crypto';

const OFFSETS = /^ {2}offsets: .*$/m;
const URL_LINE = /^ {4}url: (.*),$/m;

/** For each option that `defaults` implies, a function that writes it out. */
function spellings(config: string, database: string): ((text: string) => string)[] {
  const isPostgres = config.includes('source: postgres(');
  const url = URL_LINE.exec(config)?.[1] ?? '';
  const store = isPostgres
    ? `postgres: { url: ${url} }, schema: 'strandline'`
    : `mysql: { url: ${url} }, schema: 'strandline_${database}'`;
  const option = (name: string, value: string) => (text: string) =>
    text.includes(`  ${name}:`) ? text : text.replace(OFFSETS, (line) => `${line}\n  ${name}: ${value},`);
  return [
    option('history', '{ retention: 7 * 24 * 3_600_000, payloads: false }'),
    option('onUndeliverable', "'park'"),
    option('onPartialReplay', "'refuse'"),
    option('onMistake', "'fail'"),
    option('handlerTimeout', '60_000'),
    (text) =>
      option(
        'deadLetters',
        `deadLetters({ ${store} })`,
      )(text).replace(/(?:deadLetters, )?definePipeline,/, 'deadLetters, definePipeline,'),
    (text) =>
      /^ {4}(firstS|s)tart:/m.test(text)
        ? text
        : text.replace(URL_LINE, `$&\n    ${isPostgres ? 'start' : 'firstStart'}: 'now',`),
  ];
}

/** The config in which the pattern occurs: as it is, or with one implied option written out. Throws if there is none. */
export function withOption(config: string, pattern: string | RegExp, database: string): string {
  const found = [config, ...spellings(config, database).map((spell) => spell(config))].find((text) =>
    typeof pattern === 'string' ? text.includes(pattern) : text.search(pattern) >= 0,
  );
  if (found === undefined) throw new Error(`The config does not contain ${String(pattern)}:\n${config}`);
  return found;
}

/** The config as the `init` of 0.5.0 wrote it, which named its database on MySQL. */
export function withoutDefaults(config: string, database: string): string {
  const text = spellings(config, database).reduce((spelled, spell) => spell(spelled), config);
  const named = text.includes('source: mysql(')
    ? text.replace(/table: '(\w+)'/, `table: '${database}.$1'`)
    : text;
  return named.replace(/^ {2}defaults: .*\n/m, '');
}

/** The slot of a pipeline that began with `defaults`. */
export function slotWithDefaults(pipeline: string, database: string): string {
  const name = `strandline_${pipeline.replaceAll('-', '_')}__${database}`;
  return name.length <= 63
    ? name
    : `${name.slice(0, 54)}_${createHash('sha256').update(name).digest('hex').slice(0, 8)}`;
}

/** The name under which the pipeline last saved an offset in the store, with or without `defaults`. */
export async function storedName(offsets: OffsetStore, pipeline: string): Promise<string> {
  const own = (await offsets.list()).filter((one) => one.pipeline.split('/')[0] === pipeline);
  return (
    own.toSorted((a, b) => a.offset.savedAt.localeCompare(b.offset.savedAt)).at(-1)?.pipeline ?? pipeline
  );
}
