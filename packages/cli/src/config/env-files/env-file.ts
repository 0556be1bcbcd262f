import path from 'node:path';
import { readTextFile } from '@strandline/core/files';
import { parseEnvFile } from '../dotenv.js';
import { addressesOf, databaseIn, type Variables } from './addresses.js';

/** The files that a command may load by itself, in this order. Like `init` and `setup`, it looks in the working directory. */
export const ENV_FILES = ['.env.strandline', '.env'] as const;

const OTHER_IMPORT = /\b(from|import|require)[ (]*['"](?!strandline['"/])/;

/** One of those files, compared with the environment in which the command was started. */
export interface EnvFile {
  readonly name: string;
  readonly variables: ReadonlyMap<string, string>;
  readonly ignoredLines: readonly number[];
  readonly addresses: ReadonlyMap<string, string>;
  /** The file's addresses that the environment lacks. */
  readonly supplied: readonly string[];
  /** The environment's addresses that the file lacks or contradicts. */
  readonly foreign: readonly string[];
}

/** Leaves out a file that cannot be read, such as the directory `.env` of a Python project. */
export function readEnvFiles(exported: Variables): EnvFile[] {
  const ambient = addressesOf(exported);
  return ENV_FILES.flatMap((name) => {
    const text = textOrNull(name);
    if (text === null) return [];
    const { variables, ignoredLines } = parseEnvFile(text);
    const addresses = addressesOf(Object.fromEntries(variables));
    const databases = new Set([...addresses.values()].flatMap((url) => databaseIn(url) ?? []));
    // The application's login to the file's only database, which `init` has just used, is no other environment.
    const isOwn = (url: string): boolean => databases.size === 1 && databases.has(databaseIn(url) ?? '');
    const foreign = [...ambient]
      .filter(([one, value]) => (addresses.has(one) ? addresses.get(one) !== value : !isOwn(value)))
      .map(([one]) => one);
    const supplied = [...addresses.keys()].filter((one) => !ambient.has(one));
    return { name, variables, ignoredLines, addresses, supplied, foreign };
  });
}

/** Whether `run` needs no `--dotenv` for this file, as far as that can be told without running the config. */
export function needsNoFlag(name: string, variable: string, config: string, exported: Variables): boolean {
  const [file, other] = readEnvFiles(exported);
  if (file?.name !== ENV_FILES[0] || path.resolve(name) !== path.resolve(file.name)) return false;
  if (!file.supplied.includes(variable)) return false;
  // Any import may load `.env`, and the config would then take the variable from there.
  if (other?.addresses.has(variable) === true && OTHER_IMPORT.test(textOrNull(config) ?? '')) return false;
  const words = wordsOf(config);
  return !file.foreign.some((one) => words.has(one));
}

/** The words of a config outside its comments. They include the variables that it reads, but not those of its imports. */
export function wordsOf(config: string): ReadonlySet<string> {
  const comments = /\.ya?ml$/i.test(config) ? /(^|\s)#.*/g : /(^|\s)(\/\/.*|\/\*[^]*?\*\/)/g;
  const words = (textOrNull(config) ?? '').replaceAll(comments, ' ').match(/\w+/g) ?? [];
  return new Set(words.map((word) => word.replace(/_FILE$/, '')));
}

function textOrNull(file: string): string | null {
  try {
    return readTextFile(file);
  } catch {
    return null;
  }
}
