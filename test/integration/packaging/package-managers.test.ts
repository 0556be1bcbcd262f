import { readdirSync } from 'node:fs';
import path from 'node:path';
import { waitUntil } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { foreignTable, shop } from '../shared/foreign-outbox.js';
import { expectFirstPipeline } from './package/first-pipeline.js';
import { INSTALL_TIMEOUT, Project, tools } from './package/project.js';
import { packedTarballs } from './package/tarballs.js';

/**
 * Each resolves from the registry with an empty cache, so that the test sees today's releases of our dependencies. Yarn 1
 * refuses a package that asks for another Node, and pnpm is told to.
 */
const MANAGERS = [
  ['Yarn 1', 'yarn/bin/yarn.js', ['--non-interactive'], 'npx'],
  ['pnpm', 'pnpm/bin/pnpm.cjs', ['--config.engine-strict=true'], 'npx'],
  ["Yarn 4 with Plug'n'Play", '@yarnpkg/cli-dist/bin/yarn.js', [], 'yarn'],
] as const;

let caches: Project;
let tarballs: string[];
let registry: string;

beforeAll(async () => {
  caches = new Project();
  [tarballs] = await Promise.all([packedTarballs(), tools.install()]);
  registry = (await caches.run('npm', ['config', 'get', 'registry'])).stdout.trim();
}, INSTALL_TIMEOUT);
afterAll(() => caches[Symbol.asyncDispose]());

describe.each(MANAGERS)('%s', { timeout: INSTALL_TIMEOUT }, (_, script, flags, runner) => {
  let project: Project;
  /** The installed command. */
  let command: readonly [string, ...string[]];

  beforeAll(async () => {
    project = new Project();
    const node = process.execPath;
    const manager = path.join(await tools.directory(), 'node_modules', script);
    const cache = caches.file(`cache-${path.dirname(script).replaceAll('/', '-')}`);
    const settings =
      runner === 'yarn'
        ? { YARN_NPM_REGISTRY_SERVER: registry, YARN_GLOBAL_FOLDER: cache, YARN_ENABLE_TELEMETRY: '0' }
        : { YARN_REGISTRY: registry, YARN_CACHE_FOLDER: cache, XDG_CACHE_HOME: cache, XDG_DATA_HOME: cache };
    const env = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
    const searched = `PATH=${path.dirname(node)}${path.delimiter}${process.env['PATH'] ?? ''}`;
    await project.run('env', [searched, ...env, node, manager, 'add', ...flags, ...tarballs]);
    command =
      runner === 'yarn'
        ? ['env', searched, ...env, node, manager, 'strandline']
        : ['env', searched, project.strandline];
  }, INSTALL_TIMEOUT);
  afterAll(() => project[Symbol.asyncDispose]());

  test('delivers with Redis offsets, the console and threads', async () => {
    expect(readdirSync(project.path).includes('.pnp.cjs')).toBe(runner === 'yarn');
    await expectFirstPipeline(project, command);
  });

  test("runs init's default setup on MySQL, with offsets in files", async () => {
    await using db = await shop('mysql');
    const { table, inserts } = foreignTable('Rails', 'mysql');
    await db.run(table);
    const [program, ...before] = command;
    const strandline = async (...args: string[]): Promise<string> =>
      (await project.run(program, [...before, ...args])).stdout;
    const config = ['--config', 'files.config.ts'];

    const init = ['init', '--apply', '--url', db.url, '--role', db.role, '--out', 'files.config.ts'];
    expect(await strandline(...init)).toContain(`  ${runner} strandline run ${config.join(' ')}\n`);
    const run = project.start(program, [...before, 'run', ...config]);
    await run.says('ready: running');
    for (const insert of inserts) await db.run(insert);
    await waitUntil('every row is handled', () => run.stderr.split('"handled"').length > inserts.length);
    run.child.kill('SIGTERM');
    expect(await run.exitCode(), run.stderr).toBe(0);

    await strandline('bookmark', 'create', 'first', ...config, '--dotenv', '.env.strandline');
    await strandline('verify', ...config);
    await project.run('sh', ['-c', '"$@" >offset.json', 'sh', ...command, 'offsets', 'export', ...config]);
    await strandline('offsets', 'import', 'offset.json', '--yes', ...config, '--dotenv', '.env.strandline');
  });
});
