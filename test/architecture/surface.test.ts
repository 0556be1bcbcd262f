import { exitCodes } from '@strandline/cli';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { Declarations } from '../surface/src/declarations.ts';
import { PROGRAMS } from '../surface/src/programs.ts';
import { removals } from '../surface/src/report.ts';
import type { Shape } from '../surface/src/shape.ts';
import { readSurface } from '../surface/src/surface.ts';
import { missingTypes, printTypes } from '../surface/src/type-report.ts';

const root = path.resolve(import.meta.dirname, '..', '..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

test('nothing in the surface report has disappeared from the build', { timeout: 120_000 }, async () => {
  const surface = await readSurface(root);
  expect(removals(surface), 'see test/surface/README.md').toEqual([]);
  for (const section of surface) expect(section.missing(['absent'])).toEqual(['absent']);
});

test('the report has every exit code', () => {
  expect(read('test/surface/report/cli.txt').match(/(?<=^exit code )\d+/gm)).toEqual(
    Object.values(exitCodes).map(String),
  );
});

test('the command exits past its table of codes only for a signal', () => {
  const exits = readdirSync(path.join(root, 'packages/cli/src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap(
      (file) =>
        read(`packages/cli/src/${file}`).match(/(?:\.exit\(|process\.exitCode = )(?!exitCodes\.).*/g) ?? [],
    );
  expect(exits).toEqual([
    '.exit(128 + constants.signals[signal]));',
    '.exit(code),',
    '.exit(128 + constants.signals[name]);',
  ]);
});

test('the latest release has programs', () => {
  const { version } = JSON.parse(read('package.json')) as { version: string };
  const [latest = ''] =
    /(?<=^## )\d\S+/m.exec(read('CHANGELOG.md').replace(`## ${version} (unreleased)`, '')) ?? [];
  const programs = PROGRAMS.filter((name) => name.startsWith(`${latest}/`));
  expect(programs, 'see test/surface/README.md').not.toEqual([]);
});

test.each([
  ['5.9', '../surface'],
  ['7', '../..'],
])('the released types compile with TypeScript %s', { timeout: 300_000 }, (_, home) => {
  const tsc = path.resolve(import.meta.dirname, home, 'node_modules/typescript/bin/tsc');
  const cwd = path.resolve(import.meta.dirname, '../surface/programs');
  const { stdout, status } = spawnSync(process.execPath, [tsc, '-p', '.'], { cwd, encoding: 'utf8' });
  expect([stdout, status]).toEqual(['', 0]);
});

describe('the comparison of types', () => {
  const RELEASED = `
    interface Inner { mode?: 'a' | 'b'; next: Inner }
    export interface Options { inner: Inner }
    export declare function open(options: Options): Promise<{ size: number }[]>;
    declare class Failure { code: 'X' }
    export { Failure };`;
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-surface-'));
  afterAll(() => {
    rmSync(folder, { recursive: true });
  });

  function exportsOf(text: string): Map<string, Shape> {
    const file = path.join(folder, 'index.d.ts');
    writeFileSync(file, text);
    return new Declarations([file], { lib: ['lib.es5.d.ts'], types: [] }).exportsOf(file);
  }
  const report = printTypes(exportsOf(RELEASED));

  test.each([
    ['a renamed internal type', 'Inner', 'Renamed', []],
    ['a newly exported type', 'interface Inner', 'export interface Inner', []],
    ['a new value', "'b'", "'b' | 'c'", []],
    ['a wider type', "'a' | 'b'", 'string', []],
    ['new options and parameters', ': Options)', ': Options & { more?: 1 }, last?: 1)', []],
    ['a removed value', " | 'b'", '', ['type Options.inner.mode: "b"']],
    ['an option that became required', 'mode?', 'mode', ['type Options.inner.mode: undefined']],
    ['a renamed result field', 'size', 'length', ['value open()<0>[].size']],
    ['a parameter of another type', ': Options)', ': Inner)', ['value open(0).inner']],
    ['a class exported as a type only', 'export {', 'export type {', ['value Failure']],
  ])('%s', (_, before, after, missing) => {
    expect(missingTypes(report, exportsOf(RELEASED.replaceAll(before, after)))).toEqual(missing);
  });
});
