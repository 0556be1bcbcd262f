import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig, type Plugin, type TestProjectInlineConfiguration } from 'vitest/config';
import type { ProjectConfig } from 'vitest/node';
import { LongestFirst } from './test/kit/src/harness/longest-first.js';

const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

const { paths } = (
  JSON.parse(readFileSync(file('tsconfig.json'), 'utf8')) as {
    compilerOptions: { paths: Record<string, [string]> };
  }
).compilerOptions;

/** Tests import the sources. Child processes, such as the CLI, and the code that starts servers use the build. */
const alias = Object.entries(paths)
  .filter(([name]) => name !== '@strandline/servers')
  .map(([name, [source]]) => ({ find: new RegExp(`^${name}$`), replacement: file(source) }));

/** Suites of the fixtures themselves, which start servers of their own. */
const fixtures = 'test/kit/test/*fixture*.test.ts';

/**
 * Files that need a process of their own. They register contexts that follow promises, and in the second such file of a
 * process those are lost at the first await.
 */
const alone = [
  'packages/strandline/test/call-context.test.ts',
  'packages/outbox/test/trace.test.ts',
  'packages/telemetry/test/tracing/tracing.test.ts',
];

/** Unit suites that play thousands of keys or schedules, start many processes or run a compiler. `npm test` has no time for them. */
const longUnits = [
  'packages/admin/test/{live,requests}.test.ts',
  'packages/cli/test/{tsconfig,yaml,yaml-messages}.test.ts',
  'packages/stores/test/local/file-offsets.test.ts',
  'packages/core/test/{executor-model,failure-history,parking-model}.test.ts',
  'packages/delivery/test/batches/failures.test.ts',
  'packages/delivery/test/commands/controls.test.ts',
  'packages/delivery/test/telemetry/log-grouping.test.ts',
  'packages/kafka/test/relay/{outage,record-batch}.test.ts',
  'packages/kafka/test/source/consumer-member.test.ts',
  'packages/mysql/test/position-order.test.ts',
  'packages/source-kit/test/documents.test.ts',
  'packages/strandline/test/replay-warnings.test.ts',
  'test/architecture/{arrows,loading,surface}.test.ts',
  'test/docs/{examples,links,reference}.test.ts',
  'test/upgrade/whose-offset.test.ts',
  'test/kit/test/judge-properties.test.ts',
  'packages/delivery/test/dead-letters/{active-keys,crashes,failing-keys,isolation,release,waiting-keys}.test.ts',
  'packages/delivery/test/engine/{groups,hanging-groups,outages,presumed-limits,rate-limits}.test.ts',
  'packages/pipeline/test/{environments,origins/origins,partitions/ownership}.test.ts',
  'packages/pipeline/test/replay/{live-handler,rebuild}.test.ts',
  'packages/recovery/test/prune/round.test.ts',
];

/** One test of each of the first seven promises in docs/reference/promises.md. */
const promises = [
  'completeness',
  'late-commits',
  'per-key-order',
  'parallelism',
  'offsets-move-forward',
  'few-duplicates',
  'bounded-memory',
  'at-least-once',
  'exactly-once-effects',
].map((name) => `test/integration/promises/${name}.test.ts`);

const longSimulations =
  'test/simulation/test/{bursts,environments,exemptions,former-controls,groups,moves,mutants,overflow,projections,recovery,waits}.test.ts';

/** Transforming the sources takes ten seconds, which each project of each run would spend again. The key is a file's content. */
const moduleCache = { fsModuleCache: true, fsModuleCachePath: file('.cache/modules') };

/** vitest 4.1 reads cached modules of a global setup as bytes, and then crashes on the first stack trace through one of them. */
const uncachedGlobalSetup: Plugin = {
  name: 'uncached-global-setup',
  configureVitest(context) {
    context.defineCacheKeyGenerator(({ environment }) => (environment.name === '__vitest__' ? false : ''));
  },
};

// Commands, and configs that Node loads by itself, use the build instead of the sources.
if ('STRANDLINE_TEST_BOTH_WAYS' in process.env)
  process.env['NODE_OPTIONS'] =
    `--import=${new URL('test/kit/dist/harness/both-ways-preload.js', import.meta.url).href}`;

function project(name: string, options: ProjectConfig): TestProjectInlineConfiguration {
  // Loading the modules anew for each file takes as long as the tests, so most files share a process.
  const guards = options.isolate === false ? ['test/kit/src/leak-guard.ts'] : [];
  if (options.globalSetup !== undefined && 'STRANDLINE_TEST_BOTH_WAYS' in process.env)
    guards.push('test/kit/src/harness/both-ways-setup.ts');
  return {
    resolve: { alias },
    plugins: [uncachedGlobalSetup],
    test: {
      name,
      ...moduleCache,
      runner: file('test/kit/src/harness/runner.ts'),
      setupFiles: ['test/kit/src/harness/seed-setup.ts', 'test/kit/src/harness/stack-cache.ts', ...guards],
      testTimeout: 60_000,
      hookTimeout: 120_000,
      // The deadline also ends a look that is still running, and one look at a server can take seconds.
      expect: { poll: { timeout: 20_000 } },
      ...options,
    },
  };
}

const onSharedServers = {
  isolate: false,
  restoreMocks: true,
  // The waits inside a test detect a stall sooner. This only ends a test that hangs elsewhere.
  testTimeout: 150_000,
  globalSetup: ['test/kit/src/global-setup.ts'],
};

export default defineConfig({
  resolve: { alias },
  test: {
    projects: [
      // npm test
      project('unit', {
        isolate: false,
        include: [
          'packages/*/test/**/*.test.ts',
          'test/**/*.test.ts',
          'examples/{demo,orders}/test/*.test.ts',
        ],
        exclude: [
          '**/node_modules',
          'test/{integration,conformance,simulation}/**',
          fixtures,
          ...alone,
          ...longUnits,
        ],
      }),
      project('alone', { include: alone }),
      project('simulation', {
        isolate: false,
        include: ['test/simulation/**/*.test.ts'],
        exclude: [longSimulations],
      }),
      project('promises', { ...onSharedServers, include: promises }),
      // npm run test:ci and npm run test:full divide these by test/kit/src/harness/selection.ts
      project('long-unit', { isolate: false, include: longUnits }),
      project('integration', {
        ...onSharedServers,
        include: ['test/{integration,conformance}/**/*.test.ts'],
        exclude: promises,
      }),
      project('servers', {
        include: ['infra/servers/test/**/*.test.ts', fixtures],
        globalSetup: ['test/kit/src/global-setup-downloads.ts'],
      }),
      project('long-simulation', { include: [longSimulations], testTimeout: 600_000 }),
    ],
    reporters: ['default', file('test/kit/src/harness/reporter.ts')],
    ...moduleCache,
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
  },
});
