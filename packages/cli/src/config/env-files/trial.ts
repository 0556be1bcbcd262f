/* The process that a command starts with one env file. It goes on as the command if that is the right file, and mixes nothing. */
import { Socket } from 'node:net';
import { databaseOf } from '@strandline/core';
import { amendInvocation } from '@strandline/core/remedy';
import { reportLoaded } from '@strandline/delivery/modules';
import { watchVariables } from '@strandline/delivery/variable-reads';
import type { Pipeline } from '@strandline/pipeline';
import { exitCodes } from '../../process/exit-codes.js';
import { decline } from '../../process/relaunch.js';
import { ignoredLine } from '../dotenv.js';
import type { ConfigLoader } from '../read-config.js';
import { addressesOf, databaseIn, isHostList } from './addresses.js';
import { wordsOf, type EnvFile } from './env-file.js';
import { incomplete, missingIn, mixed, type Started } from './refusals.js';

/** Sets the file's variables at once, as `--dotenv` does. */
export function trialOf(file: EnvFile, files: readonly EnvFile[], started: Started): ConfigLoader {
  for (const [name, value] of file.variables) if ((process.env[name] ?? '') === '') process.env[name] = value;
  amendInvocation({ dotenv: file.name });
  const other = files.find((one) => one !== file);
  // Without its URL, a client would fall back to its driver's default database.
  const needed = (other?.supplied ?? []).filter(
    (name) => databaseIn(other?.addresses.get(name) ?? '') !== null,
  );

  return async (config, load, { inform, warn, report }) => {
    reportLoaded(file.name);
    // A handler may read a variable only when it is called.
    const words = wordsOf(config);
    const unusable = new Set(file.foreign.filter((name) => words.has(name)));
    const refusal = (): Error => {
      const foreign = file.foreign.filter((name) => unusable.has(name));
      if (foreign.length === 0) return incomplete(file, [...unusable], other);
      const named = file.supplied.filter((name) => words.has(name));
      return mixed(file, foreign, named.length > 0 ? named : file.supplied, started);
    };
    let isLoaded = false;
    const refuse = (): void => {
      if (isLoaded) {
        report(refusal());
        process.exit(exitCodes.usage);
      }
      // The config goes on loading, so that the refusal can name all variables, but only until a client connects.
      Socket.prototype.connect = function connect(this: Socket): Socket {
        void decline(refusal(), false);
        return this;
      };
    };
    if (unusable.size > 0) refuse();
    const read = watchVariables(
      { foreign: file.foreign.flatMap((name) => [name, `${name}_FILE`]), needed },
      (name) => {
        unusable.add(name.replace(/_FILE$/, ''));
        refuse();
      },
    );

    const pipelines = await load().catch((error: unknown) => {
      if (unusable.size > 0) return decline(refusal(), false);
      const missing = missingIn(error);
      if (missing === undefined) return decline(error, false);
      return decline(
        incomplete(file, [missing], other?.addresses.has(missing) === true ? other : undefined),
        false,
      );
    });
    const used = file.supplied.filter((name) => read.has(name) || words.has(name));
    const names = [...new Set(pipelines.flatMap((one) => sourceVariables(one, file, used, started)))];
    const first = files.find(({ supplied }) => names.some((name) => supplied.includes(name)));
    if (first !== file) return decline(null, false);
    if (unusable.size > 0) return decline(refusal(), true);
    isLoaded = true;
    inform(`loaded ${file.name}, because ${names.join(', ')} ${names.length > 1 ? 'are' : 'is'} not set`);
    for (const line of file.ignoredLines) warn(ignoredLine(line, file.name));
    return pipelines;
  };
}

/** Those of the variables from which the pipeline's source has its address. */
function sourceVariables(
  { source }: Pipeline,
  { addresses }: EnvFile,
  used: readonly string[],
  { exported }: Started,
): readonly string[] {
  const having = (matches: (value: string) => boolean): readonly string[] =>
    used.filter((name) => matches(addresses.get(name) ?? ''));
  const url = databaseOf(source)?.settings().url ?? null;
  if (url === null) {
    // A Kafka source or the user's own does not tell. With literal brokers, the SQL store's URL stands in.
    const brokers = having(isHostList);
    return brokers.length > 0 ? brokers : used;
  }
  const exact = having((value) => value === url);
  if (exact.length > 0 || [...addressesOf(exported).values()].includes(url)) return exact;
  // The config may have added to the value, or put the URL together from parts.
  return having((value) => url.includes(value) || (databaseIn(value) ?? '') === databaseIn(url));
}
