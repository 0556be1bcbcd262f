import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  lstatSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { textOf } from '../../src/init/variables.js';
import { excludeFromBuild, ignoreOffsets, writeConfig, writeEnvFile } from '../../src/init/write-files.js';
import { SAVED_AS } from '../saved-as.js';
import { tempFolder } from '../temp-folder.js';

const URL = [{ name: 'DATABASE_URL', value: 'postgres://r:secret@db/shop' }];

test('the env file is replaced by a new file that only its owner can read', () => {
  using folder = tempFolder({});
  const file = path.join(folder.folder, '.env');
  writeFileSync(file, 'A=1\n');
  chmodSync(file, 0o644);
  const before = statSync(file).ino;
  expect(writeEnvFile(file, URL)).toBe('written');
  expect(readFileSync(file, 'utf8')).toBe('A=1\nDATABASE_URL=postgres://r:secret@db/shop\n');
  expect(statSync(file).mode & 0o777).toBe(0o600);
  // The old file was world-readable. A descriptor opened on it must not see the new text.
  expect(statSync(file).ino).not.toBe(before);
  expect(readdirSync(folder.folder).toSorted()).toEqual(['.env', '.gitignore']);
  expect(writeEnvFile(file, URL)).toBe('same');
});

test('a replaced line remains as a comment', () => {
  using folder = tempFolder({});
  const file = path.join(folder.folder, '.env');
  writeFileSync(file, 'export DATABASE_URL="old"\nA=1\n');
  expect(writeEnvFile(file, URL, ['DATABASE_URL'])).toBe('overwritten');
  expect(readFileSync(file, 'utf8')).toBe(
    '# export DATABASE_URL="old"\nA=1\nDATABASE_URL=postgres://r:secret@db/shop\n',
  );
});

test('a symbolic link to the env file is preserved', () => {
  using folder = tempFolder({});
  const [file, target] = ['.env', 'shared.env'].map((name) => path.join(folder.folder, name)) as [
    string,
    string,
  ];
  writeFileSync(target, '');
  symlinkSync(target, file);
  writeEnvFile(file, URL);
  expect(lstatSync(file).isSymbolicLink()).toBe(true);
  expect(readFileSync(target, 'utf8')).toContain('DATABASE_URL=');
  expect(statSync(target).mode & 0o777).toBe(0o600);
});

test('a failed write leaves no temporary file, and its error names the file', () => {
  using folder = tempFolder({});
  const file = path.join(folder.folder, 'none', '.env');
  expect(() => writeEnvFile(file, URL)).toThrow(expect.objectContaining({ code: 'CLI_INIT_FILE' }) as Error);
  expect(readdirSync(folder.folder)).toEqual([]);
});

test('an overwritten config keeps its mode', () => {
  using folder = tempFolder({ 'c.ts': 'old\n' });
  chmodSync(folder.file('c.ts'), 0o640);
  expect(writeConfig(folder.file('c.ts'), 'new\n')).toBe('overwritten');
  expect(readFileSync(folder.file('c.ts'), 'utf8')).toBe('new\n');
  expect(statSync(folder.file('c.ts')).mode & 0o777).toBe(0o640);
});

/** Those of the paths that git ignores in the folder. */
function ignoredByGit(cwd: string, paths: readonly string[]): string[] {
  execFileSync('git', ['init', '--quiet'], { cwd });
  return execFileSync('git', ['check-ignore', ...paths], { cwd, encoding: 'utf8' })
    .trimEnd()
    .split('\n');
}

describe.each(SAVED_AS)('files saved with %s', (_, encode) => {
  test('are recognized as up to date', () => {
    using folder = tempFolder({ 'c.ts': encode('a\nb\n'), '.env': encode('DATABASE_URL=mine\n') });
    expect(writeConfig(folder.file('c.ts'), 'a\nb\n')).toBe('same');
    expect(writeEnvFile(folder.file('.env'), URL)).toBe('same');
  });

  test.each(['dist\n', '.env\ndist\n'])('keep their lines, and git ignores the secrets after %j', (rules) => {
    using folder = tempFolder({ '.env': encode('A=é\n'), '.gitignore': encode(rules) });
    writeEnvFile(folder.file('.env'), URL);
    expect(textOf(folder.file('.env'))).toBe('A=é\nDATABASE_URL=postgres://r:secret@db/shop\n');
    expect(ignoredByGit(folder.folder, ['.env', 'dist', 'src'])).toEqual(['.env', 'dist']);
  });
});

test('an added line changes no other byte, and ends like the others', () => {
  const rules = '\uFEFF# café\r\ndist\r\n';
  using folder = tempFolder({ '.gitignore': Buffer.from(rules) });
  writeEnvFile(folder.file('.env'), URL);
  expect(readFileSync(folder.file('.gitignore'), 'utf8')).toBe(`${rules}.env\r\n`);
});

describe('the directory of offsets', () => {
  test.each(['./offsets', 'var/offsets/', 'state[1]'])(
    '%s is ignored once, and no source folder',
    (directory) => {
      using folder = tempFolder({});
      for (const given of [directory, folder.file(directory)])
        expect(ignoreOffsets(folder.folder, given)).toBe(true);
      const saved = path.join(directory, 'orders', '1.json');
      expect(ignoredByGit(folder.folder, [saved, 'src/offsets/index.ts'])).toEqual([saved]);
      expect(textOf(folder.file('.gitignore')).split('\n')).toHaveLength(2);
    },
  );

  test.each(['offsets', 'offsets/', '/offsets'])('is not listed again after %s', (line) => {
    using folder = tempFolder({ '.gitignore': line });
    ignoreOffsets(folder.folder, './offsets');
    expect(textOf(folder.file('.gitignore'))).toBe(line);
  });

  test.each(['.', '../offsets', '/var/lib/strandline'])('%s is not listed', (directory) => {
    using folder = tempFolder({});
    expect([ignoreOffsets(folder.folder, directory), readdirSync(folder.folder)]).toEqual([false, []]);
  });
});

describe("the project's build", () => {
  const CONFIG = 'strandline.config.ts';
  const emitting = (more: object = {}, options: object = {}): string =>
    JSON.stringify({ compilerOptions: { outDir: 'dist', ...options }, ...more });

  test("excludes the config, in the build's own file and with its comments kept", () => {
    const text = (list: string): string =>
      `{\r\n  // Nest\r\n  "extends": "./tsconfig", "exclude": [${list}],\r\n}\r\n`;
    using folder = tempFolder({ 'tsconfig.json': emitting(), 'tsconfig.build.json': text('"test"') });
    expect(excludeFromBuild(folder.file(CONFIG))).toBe('tsconfig.build.json');
    expect(readFileSync(folder.file('tsconfig.build.json'), 'utf8')).toBe(text(`"test","${CONFIG}"`));
    expect(excludeFromBuild(folder.file(CONFIG))).toBeNull();
  });

  test.each([
    ['the default', emitting(), ['node_modules', 'dist']],
    ['the default beside a wide include', emitting({ include: ['**/*.ts'] }), ['node_modules', 'dist']],
    ['an inherited list', emitting({ extends: './base/tsconfig.json' }), ['**/*.spec.ts']],
  ])('keeps %s', (_, tsconfig, kept) => {
    using folder = tempFolder({
      'tsconfig.json': tsconfig,
      'base/tsconfig.json': '{ "exclude": ["../**/*.spec.ts"] }',
    });
    expect(excludeFromBuild(folder.file(CONFIG))).toBe('tsconfig.json');
    expect(JSON.parse(textOf(folder.file('tsconfig.json')))).toMatchObject({ exclude: [...kept, CONFIG] });
  });

  test.each([
    ['includes only src', emitting({ include: ['src'] }), CONFIG],
    ['lists its files', emitting({ files: ['src/main.ts'] }), CONFIG],
    ['only checks types', emitting({}, { noEmit: true }), CONFIG],
    ['has no outDir', '{}', CONFIG],
    ['compiles no JavaScript', emitting(), 'strandline.config.mjs'],
  ])('is left alone if it %s', (_, tsconfig, config) => {
    using folder = tempFolder({ 'tsconfig.json': tsconfig });
    expect(excludeFromBuild(folder.file(config))).toBeNull();
    expect(textOf(folder.file('tsconfig.json'))).toBe(tsconfig);
  });
});
