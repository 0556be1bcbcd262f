import { readTextFile } from '@strandline/core/files';
import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';

/** The flags with which `rebuild`, `replay` and `erase` name keys. */
export interface KeyFlags {
  /** A list if the flag was repeated. */
  readonly key?: string | readonly string[];
  readonly keysFile?: string;
}

/** The parser of `--key`. */
export function collect(text: string, earlier: KeyFlags['key']): string | string[] {
  return earlier === undefined ? text : [earlier, text].flat();
}

/** The distinct keys that the flags name, with abbreviations expanded. Undefined if neither flag was given. */
export async function namedKeys(
  pipeline: Pick<Pipeline, 'resolveKey'>,
  { key, keysFile }: KeyFlags,
): Promise<string[] | undefined> {
  const given = keysFile === undefined ? key : [key ?? [], readKeys(keysFile)].flat();
  if (given === undefined) return undefined;
  const named = new Set<string>();
  for (const text of [given].flat()) named.add(await pipeline.resolveKey(text, { searchesHistory: true }));
  return [...named];
}

/** Blank lines are ignored. In any other line, spaces belong to the key. */
function readKeys(file: string): string[] {
  const remedy = 'Name a text file that has one key on each line.';
  return readTextFile(
    file,
    (cause) =>
      new CliError('CLI_FILE', `Cannot read the keys in ${file} (${String(cause.code)}).`, remedy, { cause }),
  )
    .split('\n')
    .filter((line) => line.trim() !== '');
}
