import { createRequire } from 'node:module';
import path from 'node:path';
import { readTsconfig } from '@strandline/delivery/modules';
import type * as Jsonc from 'jsonc-parser';
import { isFile } from '../config/find-config.js';
import { textOf } from './variables.js';

/** A tsconfig, and its text with the config excluded. */
export interface Exclusion {
  readonly file: string;
  readonly text: string;
}

/**
 * Keeps the config out of the project's build; null if it is not part of it. TypeScript lays out `outDir` from the common
 * folder of its sources, so one file beside `src` turns `dist/main.js` into `dist/src/main.js`, or violates `rootDir`.
 */
export function exclusionOf(config: string): Exclusion | null {
  const { dir: folder, base: name } = path.parse(config);
  const file = ['tsconfig.build.json', 'tsconfig.json'].map((one) => path.join(folder, one)).find(isFile);
  if (file === undefined) return null;
  const { compilerOptions = {}, files, include, exclude } = optionsOf(file);
  const { outDir, noEmit, allowJs } = compilerOptions;
  if (outDir === undefined || noEmit === true || !(name.endsWith('ts') || allowJs === true)) return null;
  const relative = (one: string): string =>
    path.relative(folder, path.resolve(folder, one)).replaceAll(path.sep, '/');
  const isIncluded =
    include?.some((one) => /^(\*\*\/)?(\*(\.ts)?)?$/.test(relative(one))) ?? files === undefined;
  if (!isIncluded || exclude?.map(relative).includes(name) === true) return null;
  const { parse, modify, applyEdits } = createRequire(import.meta.url)('jsonc-parser') as typeof Jsonc;
  const before = textOf(file);
  // A list of its own replaces the inherited one, and the default.
  const own = (parse(before) as { exclude?: string[] }).exclude;
  const kept = (exclude ?? [outDir]).map(relative);
  const list = [...(kept.join() === relative(outDir) ? ['node_modules'] : []), ...kept, name];
  const edits =
    own === undefined
      ? modify(before, ['exclude'], list, { formattingOptions: { insertSpaces: true, tabSize: 2 } })
      : modify(before, ['exclude', own.length], name, { isArrayInsertion: true });
  return { file, text: applyEdits(before, edits) };
}

/** A project whose tsconfig cannot be read has no build to break. */
function optionsOf(file: string): ReturnType<typeof readTsconfig>['config'] {
  try {
    return readTsconfig(file, new Map()).config;
  } catch {
    return {};
  }
}
