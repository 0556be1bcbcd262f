import { cpSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { testDatabase } from '@strandline/test-kit';
import semver from 'semver';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { expectApplicationWorks, writeApplication } from './package/application.js';
import { expectFirstPipeline } from './package/first-pipeline.js';
import { writeJestProject } from './package/jest.js';
import { INSTALL_TIMEOUT, Project, root, tools } from './package/project.js';
import { copyInstallation, packedTarballs } from './package/tarballs.js';

/** Compiles only while the types are real: an unresolved import would turn them into `any`. */
const PROGRAM = `
  import { insertEvent } from '@strandline/outbox';
  import { definePipeline, inbox, memoryOffsets, type PostgresOptions } from 'strandline';
  import { offsetStoreSuite } from 'strandline/adapter';
  import { startAdmin } from 'strandline/admin';
  import { prometheusMetrics } from 'strandline/metrics';
  import { memorySource, runPipeline } from 'strandline/testing';
  import type { TracingOptions } from 'strandline/tracing';
  // @ts-expect-error
  const wrongPort: PostgresOptions['connection'] = { port: 'text' };
  // @ts-expect-error
  const wrongTracing: TracingOptions = 1;
  const common = { name: 'orders', source: memorySource(), offsets: memoryOffsets() };
  const single = definePipeline({ ...common, handle: (event, ctx) => [event.key, ctx.attempt, single.name] });
  definePipeline({ ...common, batch: { across: 'keys' }, handle: (events, ctx) => [events.length, ctx.fail] });
  console.log([insertEvent, inbox, memoryOffsets, offsetStoreSuite, startAdmin, prometheusMetrics, runPipeline].every((value) => typeof value === 'function'));`;

/** Loads both builds. A handler of one throws to a pipeline of the other, which must not retry. */
const TWO_COPIES = `
  import { createRequire } from 'node:module';
  import { runPipeline } from 'strandline/testing';
  const require = createRequire(import.meta.url);
  const [ours, theirs] = [{}, {}];
  for (const name of ['strandline', 'strandline/adapter', 'strandline/metrics', 'strandline/tracing']) {
    Object.assign(ours, await import(name));
    Object.assign(theirs, require(require.resolve(name).replace(/js$/, 'cjs')));
  }
  const unrecognized = Object.keys(ours).filter(
    (name) => name.endsWith('Error') && !(Object.create(theirs[name].prototype) instanceof ours[name]),
  );
  let calls = 0;
  const reject = () => { calls += 1; throw new theirs.PermanentError('no'); };
  await runPipeline({ handle: theirs.route({ paid: reject }, { unknown: 'fail' }) }, [{ type: 'paid' }]);
  console.log(JSON.stringify({ isOneCopy: ours.route === theirs.route, unrecognized, calls }));`;

const WITHOUT_INSTALLATION = {
  'strandline.config.ts': `
    import { definePipeline, memoryOffsets } from 'strandline';
    import { memorySource } from 'strandline/testing';
    const source = memorySource();
    source.append({ key: 'a' });
    export default definePipeline({ name: 'orders', source, offsets: memoryOffsets(), threads: 1,
      handle: new URL('./handler.ts', import.meta.url) });`,
  'handler.ts': `
    import { PermanentError, OutboxEvent } from 'strandline';
    import { reason } from './reason.mjs';
    export default (event: OutboxEvent): never => { throw new PermanentError(reason); };`,
  'reason.mjs': `
    import { testEvent } from 'strandline/testing';
    export const reason = 'rejected by ' + testEvent.name;`,
};

const tool = async (name: string): Promise<string> =>
  path.join(await tools.directory(), 'node_modules', '.bin', name);

let project: Project;
let tarballs: string[];

beforeAll(async () => {
  project = new Project();
  await Promise.all([copyInstallation(project), tools.install()]);
  tarballs = await packedTarballs();
  writeApplication(project);
  await bundle('installed.mjs', '--format=esm', '--packages=external');
}, INSTALL_TIMEOUT);
afterAll(() => project[Symbol.asyncDispose]());

describe('the tarballs', { timeout: INSTALL_TIMEOUT }, () => {
  test('suffice to build the example store, which passes its conformance suite', async () => {
    await using db = await testDatabase();
    const example = project.file('postgres-offsets');
    cpSync(path.join(root, 'examples', 'postgres-offsets'), example, { recursive: true });
    await project.run(await tool('tsc'), ['-p', example]);
    const args = ['--test', '--test-reporter=tap', path.join(example, 'dist/test/offsets.test.js')];
    const { stdout } = await project.run(process.execPath, args, { DATABASE_URL: db.url });
    expect(stdout).toMatch(/^# pass [1-9]\d+\n# fail 0$/m);
  });

  test('give require and import the same classes', async () => {
    const script =
      "import('strandline').then((esm) => console.log(new (require('strandline').PermanentError)() instanceof esm.PermanentError))";
    expect((await project.run(process.execPath, ['--eval', script])).stdout).toBe('true\n');
  });

  test('have source maps, with which a stack trace names the line of a source file', async () => {
    const script = "try { require('strandline').relayNats({}) } catch (error) { console.log(error.stack) }";
    const { stdout } = await project.run(process.execPath, ['--enable-source-maps', '--eval', script]);
    const [, file = '', line] =
      /(packages\/handlers\/src\/relay\/nats\/relay\.ts):(\d+)/.exec(stdout) ?? expect.fail(stdout);
    expect(readFileSync(path.join(root, file), 'utf8').split('\n')[Number(line) - 1]).toContain('validate(');
  });

  test('take a registry of prom-client, and keep its type', async () => {
    const client = path.join(root, 'node_modules', 'prom-client', 'index.js');
    project.write(
      'registry.mts',
      `import { Registry } from '${client}';
       import { definePipeline, memoryOffsets } from 'strandline';
       import { prometheusMetrics } from 'strandline/metrics';
       import { memorySource } from 'strandline/testing';
       const pipeline = definePipeline({ name: 'orders', source: memorySource([{}]), offsets: memoryOffsets(), handle() {} });
       const metrics = prometheusMetrics({ pipelines: [pipeline], registry: new Registry() });
       const registry: Registry = metrics.registry;
       registry.setDefaultLabels({ app: 'shop' });
       await pipeline.start();
       while (pipeline.totals().succeeded === 0) await new Promise((resolve) => setTimeout(resolve, 1));
       console.log(await registry.metrics());
       await pipeline.stop();
       metrics.close();
       console.log('left:', registry.getMetricsAsArray().length);`,
    );
    await project.run(await tool('tsc'), [
      'registry.mts',
      '--strict',
      '--skipLibCheck',
      '--module',
      'node16',
    ]);
    const { stdout } = await project.run(process.execPath, ['registry.mjs']);
    expect(stdout).toMatch(
      /^strandline_handler_duration_seconds_bucket\{le="\+Inf",(?=.*app="shop").*pipeline="orders".*\} 1$/m,
    );
    expect(stdout).toContain('left: 0');
  });

  test('recognize the errors of a second copy', async () => {
    project.write('copies.mjs', TWO_COPIES);
    const { stdout } = await project.run(process.execPath, ['copies.mjs']);
    expect(JSON.parse(stdout)).toEqual({ isOneCopy: false, unrecognized: [], calls: 1 });
  });

  test('have no dependency that asks for another Node', () => {
    const { packages } = JSON.parse(project.read('package-lock.json')) as {
      packages: Record<string, { engines?: { node?: string } }>;
    };
    const refusing = Object.entries(packages).filter(
      ([, { engines }]) => !semver.satisfies(process.version, engines?.node ?? '*'),
    );
    expect(refusing.map(([name]) => name)).toEqual([]);
  });

  test('deliver from Postgres, MySQL and Kafka, and serve the console', async () => {
    await expectApplicationWorks(project, async (env) => {
      const { stdout, stderr } = await project.run(process.execPath, ['installed.mjs'], env);
      expect(stderr).not.toContain('Warning');
      return stdout;
    });
  });

  test('lend themselves to a config and a thread outside the project, in TypeScript and with subpaths', async () => {
    await using elsewhere = new Project();
    for (const [file, text] of Object.entries(WITHOUT_INSTALLATION)) elsewhere.write(file, text);
    const run = elsewhere.start(process.execPath, [project.strandline, 'run']);
    await run.says('rejected by testEvent');
    expect(run.stderr).toContain('PermanentError');
  });

  test.each([
    ['CommonJS', 'app.cjs', ['--format=cjs']],
    ['an ES module', 'app.mjs', ['--format=esm']],
  ])('work without node_modules when esbuild bundles them as %s', async (_, file, flags) => {
    await using elsewhere = new Project();
    await bundle(elsewhere.file(file), ...flags);
    await expectApplicationWorks(
      elsewhere,
      async (env) => (await elsewhere.run(process.execPath, [file], env)).stdout,
    );
  });

  test('accept the usual banner in a bundle, and explain that threads need the installed package', async () => {
    await using elsewhere = new Project();
    project.write(
      'threads.mjs',
      `import { runPipeline } from 'strandline/testing';
       import * as all from 'strandline';
       await runPipeline({ threads: 1, handle: new URL(import.meta.url) }, [{}])
         .catch((error) => console.log(error instanceof all.StrandlineError, error.message, Object.keys(all)));`,
    );
    const banner =
      "--banner:js=import { createRequire } from 'module'; const require = createRequire(import.meta.url);";
    const flags = [
      '--bundle',
      '--platform=node',
      '--format=esm',
      banner,
      `--outfile=${elsewhere.file('threads.mjs')}`,
    ];
    await project.run(await tool('esbuild'), ['threads.mjs', ...flags]);
    expect((await elsewhere.run(process.execPath, ['threads.mjs'])).stdout).toMatch(
      /^true .*--external:strandline/,
    );
  });

  describe('in the Jest of a NestJS application', () => {
    const jest = async (name: string, env = {}): Promise<string> => {
      const modules = path.join(await tools.directory(), 'node_modules');
      writeJestProject(project, modules);
      const args = [path.join(modules, name, 'bin', 'jest.js'), '--runInBand'];
      return (await project.run(process.execPath, args, env)).stderr;
    };

    test('load in version 29', async () => {
      expect(await jest('jest29')).toContain('3 passed, 3 total');
    });

    test('load in version 30, and work with real servers', async () => {
      await expectApplicationWorks(project, async (env) => {
        expect(await jest('jest', env)).toContain('4 passed, 4 total');
        return project.read('result.json');
      });
    });
  });

  test('compile and run under the CommonJS settings of a NestJS application', async () => {
    await expectCompilesAndRuns(project, ['main.ts'], {
      module: 'commonjs',
      target: 'ES2021',
      allowSyntheticDefaultImports: true,
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
      skipLibCheck: true,
    });
  });

  test('work with pnpm, and compile there as ESM and as CommonJS', async () => {
    await using other = new Project();
    const store = path.join(root, '.cache', 'pnpm');
    // Without hoisting, a dependency that the package does not declare cannot be resolved.
    const flags = [
      '--prefer-offline',
      '--config.hoist=false',
      `--store-dir=${store}/store`,
      `--config.cache-dir=${store}/cache`,
    ];
    await other.run(await tool('pnpm'), ['add', ...flags, ...tarballs, '@types/node@26']);
    await expectCompilesAndRuns(other, ['main.mts', 'main.cts'], { module: 'node16', target: 'ES2022' });
    await expectFirstPipeline(other);
  });

  test('pass publint and attw', async () => {
    for (const tarball of tarballs) {
      expect(
        (await project.run(await tool('publint'), [tarball, '--strict', '--level=warning'])).stdout,
      ).toContain('All good');
      expect((await project.run(await tool('attw'), [tarball])).stdout).toContain('No problems found');
    }
  });
});

/** Uses strict TypeScript 5, and by default checks every declaration file that the program reaches. */
async function expectCompilesAndRuns(
  target: Project,
  files: readonly string[],
  options: object,
): Promise<void> {
  for (const file of files) target.write(file, PROGRAM);
  const compilerOptions = { strict: true, skipLibCheck: false, skipDefaultLibCheck: true, ...options };
  target.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
  await target.run(await tool('tsc'), []);
  for (const file of files)
    expect((await target.run(process.execPath, [file.replace(/ts$/, 'js')])).stdout).toBe('true\n');
}

async function bundle(file: string, ...flags: string[]): Promise<void> {
  const args = ['app.ts', '--bundle', '--platform=node', `--outfile=${file}`, ...flags];
  expect((await project.run(await tool('esbuild'), args)).stderr).not.toContain('WARNING');
}
