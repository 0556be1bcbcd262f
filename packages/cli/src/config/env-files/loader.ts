/*
 * Without `--dotenv`, a command that merely reads loads the first of `.env.strandline` and `.env` that has the source's variable.
 *
 * Only the config's code knows that variable, and whether it can do without it. So the config is first loaded as it is, and one that
 * works never meets a file. If it fails, its imports have already run without the variables: a pool may have been built with no URL,
 * and kept in a global. Only a new process forgets that. The command therefore starts itself again with one file, as a trial. The trial
 * either becomes the command, or declines, and the next file is tried.
 */
import { existsSync } from 'node:fs';
import { isStrandlineError } from '../../output/print-error.js';
import { trackLeftovers } from '../../process/leftovers.js';
import { relaunch, takeTrial } from '../../process/relaunch.js';
import type { ConfigLoader } from '../read-config.js';
import { addressesOf, databaseIn, ROLE_VARIABLE } from './addresses.js';
import { ENV_FILES, readEnvFiles, wordsOf, type EnvFile } from './env-file.js';
import { missingIn, notLoaded, type Started } from './refusals.js';

/**
 * Call it before the command changes the environment.
 *
 * @param mayLoad if false, an error only says how to name the file
 */
export async function loaderFor(
  args: readonly string[],
  mayLoad: boolean,
): Promise<ConfigLoader | undefined> {
  const tried = takeTrial();
  const started = { args, exported: { ...process.env } };
  if (tried !== undefined) {
    const files = readEnvFiles(started.exported);
    const file = files.find(({ name }) => name === tried);
    // If the file has just been removed, the config fails as it did before.
    return file && (await import('./trial.js')).trialOf(file, files, started);
  }
  if (!ENV_FILES.some((name) => existsSync(name))) return undefined;
  return mayLoad ? relaunching(started) : advising(started);
}

function relaunching(started: Started): ConfigLoader {
  return async (config, load) => {
    using leftovers = trackLeftovers();
    try {
      return await load();
    } catch (error) {
      const files = candidates(config, error, started);
      if (files.length === 0) throw error;
      await leftovers.end();
      let failure: Error | null = null;
      for (const { name } of files) {
        const declined = await relaunch(name, started.args, started.exported, leftovers.exit);
        if (declined.isFinal) throw declined.error ?? error;
        failure ??= declined.error;
      }
      throw failure ?? error;
    }
  };
}

function advising(started: Started): ConfigLoader {
  return (config, load) =>
    load().catch((error: unknown) => {
      const files = candidates(config, error, started);
      const words = wordsOf(config);
      // The config has not loaded, so its source's variable is unknown. It is most likely a database's URL in the config's own text.
      const hasSource = ({ supplied, addresses }: EnvFile): boolean =>
        supplied.some((name) => words.has(name) && databaseIn(addresses.get(name) ?? '') !== null);
      const file = files.find(hasSource) ?? files[0];
      if (file === undefined || !isStrandlineError(error) || !isForVariable(error, files)) throw error;
      const isEmpty = (name: string): boolean => started.exported[name] === '';
      const inTheWay = [...file.foreign.filter((name) => words.has(name)), ...file.supplied.filter(isEmpty)];
      throw notLoaded(error, file, inTheWay, started);
    });
}

/**
 * The files that have an unset address which the config or its error names. If the role's URL is exported, it has chosen the environment,
 * and a file must agree with it.
 */
function candidates(config: string, error: unknown, { exported }: Started): EnvFile[] {
  const words = new Set([...wordsOf(config), ...wordsIn(error)]);
  const role = words.has(ROLE_VARIABLE) ? addressesOf(exported).get(ROLE_VARIABLE) : undefined;
  return readEnvFiles(exported).filter(
    ({ supplied, addresses }) =>
      supplied.some((name) => words.has(name)) &&
      (role === undefined || addresses.get(ROLE_VARIABLE) === role),
  );
}

/** A source that gets `process.env.NAME` reports only that its option is missing. */
function isForVariable(error: Error, files: readonly EnvFile[]): boolean {
  const words = wordsIn(error);
  const has = (name: string): boolean =>
    files.some(({ variables }) => variables.has(name) || variables.has(`${name}_FILE`));
  const missing = missingIn(error);
  if (missing !== undefined) return has(missing);
  return (
    /\b(url|brokers)\b/i.test(error.message) ||
    files.some(({ supplied }) => supplied.some((name) => words.includes(name)))
  );
}

function wordsIn(error: unknown): readonly string[] {
  return (error instanceof Error ? error.message.match(/\w+/g) : null) ?? [];
}
