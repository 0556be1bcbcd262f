import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

const root = path.resolve(import.meta.dirname, '..', '..');
const command = path.join(root, 'packages', 'strandline', 'bin', 'strandline.js');

/** Each takes as long to load as all of ours, and a pipeline uses one or two of them; ajv is Kafka's, and hono the admin server's. */
const LIBRARIES = [
  '@aws-sdk',
  '@nats-io',
  '@prometheus-io',
  'amqplib',
  'ajv',
  'hono',
  'ioredis',
  'mysql2',
  'pg',
  'pg-logical-replication',
  'undici',
];

/** Unbundled, a start loads about 700 files of ours, at more than a millisecond each. */
const MAX_OWN_FILES = 80;

/** Prints the scripts that V8 has compiled. Unlike `require.cache`, they include the ES modules. */
const PRINT_SCRIPTS = `
  import { writeSync } from 'node:fs';
  import { Session } from 'node:inspector';
  process.on('exit', () => {
    const session = new Session();
    session.connect();
    session.on('Debugger.scriptParsed', ({ params }) => writeSync(1, params.url + '\\n'));
    session.post('Debugger.enable');
  });`;

const FILES = {
  // Otherwise the folder would belong to the root package, which is also named strandline.
  'package.json': '{}',
  'print-scripts.mjs': PRINT_SCRIPTS,
  'program.mjs': "import 'strandline';",
  'strandline.config.mjs': `
    import { definePipeline, memoryOffsets } from 'strandline';
    import { memorySource } from 'strandline/testing';
    const source = memorySource();
    source.append({ key: 'a' });
    export default definePipeline({ name: 'orders', source, offsets: memoryOffsets(), handle: () => process.exit(0) });`,
};

/** The URLs of the files that a process has loaded from the build when it exits. */
async function loadedBy(args: readonly string[]): Promise<string[]> {
  mkdirSync(path.join(root, '.cache'), { recursive: true });
  const cwd = mkdtempSync(path.join(root, '.cache', 'loading-'));
  onTestFinished(() => {
    rmSync(cwd, { recursive: true });
  });
  for (const [file, text] of Object.entries(FILES)) writeFileSync(path.join(cwd, file), text);
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--import', './print-scripts.mjs', ...args],
    { cwd },
  );
  return stdout.split('\n').filter((url) => url.startsWith('file:'));
}

// zongji is seen by its mysql2.
test.each([
  ['importing strandline', ['program.mjs']],
  ['`strandline run`, up to its first event,', [command, 'run']],
])('%s loads a few bundled files and no unused library', async (_, args) => {
  const loaded = await loadedBy(args);
  expect(loaded.filter((url) => LIBRARIES.some((name) => url.includes(`/node_modules/${name}/`)))).toEqual(
    [],
  );
  const own = loaded.filter(
    (url) => /\/packages\/[^/]+\/dist\//.test(url) && !url.includes('/node_modules/'),
  );
  expect(own.filter((url) => !url.includes('/packages/strandline/dist/'))).toEqual([]);
  expect(own.length).toBeGreaterThan(0);
  expect(own.length).toBeLessThanOrEqual(MAX_OWN_FILES);
});

test('the methods of strings stay optimized after ioredis has loaded', async () => {
  const program = `
    import { redisOffsets } from './packages/strandline/dist/index.js';
    import { createServer } from 'node:net';
    const server = createServer(() => {
      console.log(%HasFastProperties(String.prototype));
      process.exit(0);
    }).listen(0, '127.0.0.1', () => redisOffsets({ url: 'redis://127.0.0.1:' + server.address().port }).load('orders'));`;
  const args = ['--allow-natives-syntax', '--input-type=module', '--eval', program];
  expect((await promisify(execFile)(process.execPath, args, { cwd: root })).stdout).toContain('true');
});

test('importing strandline does not declare createRequire, as the banner of many bundles does', async () => {
  const own = (await loadedBy(['program.mjs'])).filter((url) => url.includes('/packages/strandline/'));
  const declares = /^import [^;]*\bcreateRequire\b[^;]*from ["']node:module["']/m;
  expect(own.length).toBeGreaterThan(0);
  expect(own.filter((url) => declares.test(readFileSync(new URL(url), 'utf8')))).toEqual([]);
});
