import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { changedConfig, changesOf, withEarlier } from './init-config.js';
import { allPages, parsePage, root, type Page } from './pages.js';

const USER_PAGE = /^(README\.md|docs\/.*|(packages|examples)\/[^/]+\/README\.md)$/;
/** A first line such as `// handlers.ts` names the file, so that the page's other examples can import it. */
const FILE_NAME = /^\/\/ ([\w.-]+\.ts)$/m;
/** A block that quotes a file of an example names it in its first line. */
const QUOTED_FILE = /^\/\/ (examples\/\S+)\n/;

/** These need an ORM, so `integration/orms/orm-inbox-app` compiles them, or `integration/guides/orms` runs them. */
const NEEDS_ORM = /from '(\.\/db\.ts'|drizzle-orm)/;
const CONFIG = 'strandline.config.ts';

/** The settings of a user's strict project. `strandline` resolves to the build, through the package's `exports`. */
const compilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  module: 'nodenext',
  moduleDetection: 'force',
  target: 'es2026',
  lib: ['es2026', 'esnext.disposable'],
  types: ['node'],
  allowImportingTsExtensions: true,
};

const WRONG_EXAMPLE = parsePage(
  'wrong.md',
  "# Wrong\n\n```ts\nimport { redisOffsets } from 'strandline';\nredisOffsets({ uri: '' });\n```\n",
);

/** Writes each example as a module in a folder named after its page, on the lines that it has in the page. */
function writeExamples(folder: string, page: Page): void {
  const names = new Set<string>();
  for (const { language, text, line } of page.blocks) {
    if (language !== 'ts' && language !== 'typescript') continue;
    if (NEEDS_ORM.test(text)) continue;
    // `integration/packaging/package-nest` compiles these.
    if (QUOTED_FILE.test(text)) continue;
    const named = FILE_NAME.exec(text.split('\n', 1).join())?.[1];
    const name = named === undefined || names.has(named) ? `${line}.ts` : named;
    names.add(name);
    mkdirSync(path.join(folder, page.file), { recursive: true });
    writeFileSync(path.join(folder, page.file, name), '\n'.repeat(line - 1) + text);
  }
}

/** Writes the config as the page's `diff` blocks leave it, if the page changes or imports it. */
function writeChangedConfig(folder: string, page: Page): void {
  if (changesOf(page, CONFIG).length === 0 && !page.text.includes(`from './${CONFIG}'`)) return;
  const config = changedConfig(page, CONFIG);
  if (NEEDS_ORM.test(config)) return;
  mkdirSync(path.join(folder, page.file), { recursive: true });
  writeFileSync(path.join(folder, page.file, CONFIG), config);
  // The config may import a file of the project that the page continues.
  for (const earlier of withEarlier(page).reverse())
    for (const { text } of earlier.blocks) {
      const name = /^\/\/ ([\w-]+\.ts)\n/.exec(text)?.[1];
      const file = name !== undefined && config.includes(`'./${name}'`) && path.join(folder, page.file, name);
      if (file && !existsSync(file)) writeFileSync(file, text);
    }
}

test('every TypeScript example compiles against the package', { timeout: 300_000 }, () => {
  mkdirSync(path.join(root, '.cache'), { recursive: true });
  const folder = mkdtempSync(path.join(root, '.cache', 'doc-examples-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  const pages = allPages().filter(({ file }) => USER_PAGE.test(file));
  for (const page of [...pages, WRONG_EXAMPLE]) writeExamples(folder, page);
  for (const page of pages) writeChangedConfig(folder, page);
  writeFileSync(path.join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));

  const tsc = path.join(root, 'node_modules', '.bin', 'tsc');
  const { stdout, stderr } = spawnSync(tsc, ['--pretty', 'false'], { cwd: folder, encoding: 'utf8' });
  const errors = (stdout + stderr)
    .split('\n')
    .filter((line) => /^\S/.test(line))
    // The lines of a changed config are not those of its page, so its errors keep the file's name.
    .map((line) => line.replace(/\.md\/(?!strandline\.config)[^(]+\((\d+),\d+\)/, '.md:$1'));

  expect(errors.filter((error) => !error.startsWith('wrong.md'))).toEqual([]);
  // The planted mistake shows that the types were resolved and checked.
  expect(errors).toEqual([expect.stringMatching(/^wrong\.md:5: .*'uri'/)]);
});

test('every change of a YAML config fits the one that init writes', () => {
  const pages = allPages().filter((page) => changesOf(page, 'strandline.yaml').length > 0);
  expect(pages).not.toEqual([]);
  for (const page of pages) expect(() => changedConfig(page, 'strandline.yaml'), page.file).not.toThrow();
});

test('a quoted file is shown as it is', () => {
  const quotes = allPages().flatMap(({ blocks }) => blocks.filter(({ text }) => QUOTED_FILE.test(text)));
  expect(quotes).not.toEqual([]);
  for (const { text } of quotes) {
    const file = QUOTED_FILE.exec(text)?.[1] ?? '';
    expect(text.replace(QUOTED_FILE, '').trim(), file).toBe(
      readFileSync(path.join(root, file), 'utf8').trim(),
    );
  }
});
