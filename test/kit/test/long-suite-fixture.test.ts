import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Job } from '../src/harness/plan.js';
import { readTimes } from '../src/harness/times.js';
import { waitUntil } from '../src/wait-until.js';
import { SampleRepository } from './sample-repository.js';

// Each test starts vitest several times.
vi.setConfig({ testTimeout: 300_000 });

const HARNESS = '../../test/kit/dist/harness';
const CONFIG = `import { LongestFirst } from '${HARNESS}/longest-first.js';
export default { test: {
  name: 'sample', globals: true, testTimeout: 0, globalSetup: 'setup.js', sequence: { sequencer: LongestFirst },
  runner: '${HARNESS}/runner.js', reporters: ['${HARNESS}/reporter.js'],
} };`;
/** Logs that the file runs. Its fault depends on a variable, so that it can be cured without a change of the tree. */
const PRELUDE = `import { appendFileSync } from 'node:fs';
appendFileSync('.cache/ran', /(\\w+)\\.test/.exec(import.meta.url)[1] + ' ' + process.env.STRANDLINE_TEST_SEED + '\\n');
const fault = (act) => (process.env.CURED ? undefined : act());
const raise = (message, code) => fault(() => { throw Object.assign(new Error(message), { code }); });
`;
const PASSES = `test('passes', () => {});`;
const CURED = { CURED: '1' };

/** A long suite in which each file is a part. */
function suiteOf(bodies: Record<string, string>, job: Partial<Job> = {}): SampleRepository {
  const files = Object.keys(bodies).map((part) => ({
    file: `${part}.test.js`,
    project: 'sample',
    part,
    ...job,
  }));
  return new SampleRepository({
    ...Object.fromEntries(Object.entries(bodies).map(([part, body]) => [`${part}.test.js`, PRELUDE + body])),
    'vitest.config.js': CONFIG,
    'setup.js': `export function teardown() { if (process.env.CRASH) process.exit(1); }`,
    'main.js': `import { LongSuite } from '${HARNESS}/long-suite.js';
      const run = ${JSON.stringify({ name: 'sample', files, workers: 2 })};
      const suite = new LongSuite(run, { isFresh: 'FRESH' in process.env, root: process.cwd() });
      process.exitCode = (await suite.run({ isRecording: 'RECORD' in process.env })) ? 0 : 1;`,
  });
}

function start(sample: SampleRepository, variables: Record<string, string> = {}) {
  sample.write('.cache/ran');
  const env = { PATH: process.env['PATH'], NO_COLOR: '1', STRANDLINE_TEST_RUNS: '.cache', ...variables };
  const child = spawn(process.execPath, ['main.js'], { cwd: sample.root, env, detached: true });
  const kill = (signal: NodeJS.Signals): boolean => process.kill(-Number(child.pid), signal);
  onTestFinished(() => {
    if (child.exitCode === null && child.signalCode === null) kill('SIGKILL');
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const ended = once(child, 'close').then(() => {
    const log = readFileSync(path.join(sample.root, '.cache', 'ran'), 'utf8');
    const ran = (log.match(/^\w+/gm) ?? []).toSorted();
    return { code: child.exitCode, output: output.replaceAll(/ +/g, ' '), ran, seed: /\d+$/m.exec(log)?.[0] };
  });
  return { ended, kill, says: (text: string) => output.includes(text) };
}

test('a second call runs every file that has not passed, and no other, on the same seed', async () => {
  const faulty = {
    after: `afterAll(() => raise('in afterAll')); ${PASSES}`,
    before: `describe('suite', () => { beforeAll(() => raise('in beforeAll')); ${PASSES} });`,
    dies: `test('dies', () => fault(() => process.kill(process.pid, 'SIGKILL')));`,
    fails: `test('fails', () => raise('in a test')); ${PASSES}`,
    imports: `raise('at the import'); ${PASSES}`,
    server: `beforeAll(() => raise('No server.', 'SERVER_UNAVAILABLE')); ${PASSES} ${PASSES}`,
    unhandled: `test('leaks', async () => { Promise.resolve('stray').then(raise); await new Promise(setImmediate); });`,
  };
  using sample = suiteOf({ ...faulty, good: `${PASSES} test('skips', ({ skip }) => skip('A note.'));` });
  const first = await start(sample).ended;
  expect(first.code).toBe(1);
  for (const part of Object.keys(faulty))
    expect(first.output).toMatch(
      new RegExp(`^\\| ${part} .* ${part === 'server' ? 'incomplete' : 'FAILED'}`, 'm'),
    );
  for (const text of [
    'failed: after.test.js: in afterAll',
    'failed: before.test.js > suite: in beforeAll',
    'failed: imports.test.js: at the import',
    'failed: unhandled.test.js (unhandled error): stray',
    'skipped: 2 tests in server.test.js\n No server.',
    'skipped: 1 test in good.test.js\n A note.',
    '| fails | 1 | 0 | 1 | 1 | 0 |',
  ])
    expect(first.output).toContain(text);

  sample.commit();
  const second = await start(sample, CURED).ended;
  expect(second).toMatchObject({ code: 0, ran: Object.keys(faulty), seed: first.seed });

  const third = await start(sample, { RECORD: '1' }).ended;
  expect(third).toMatchObject({ code: 0, ran: [] });
  expect(third.output).toMatch(/total \| 8 \| 0 \| 10 \| 0 \| 1 \| \d+ \| ok.*in 2 calls/s);
  expect(Object.keys(readTimes(sample.root))).toHaveLength(8);
});

test.each(['SIGINT', 'SIGKILL'] as const)(
  '%s keeps the results, and failures were printed before it',
  async (signal) => {
    // The file that hangs keeps one worker, so the other begins `last` only after `good`. Larger files begin first.
    const hangs = `test('hangs', () => fault(() => new Promise(() => setInterval(() => {}, 1000))));`;
    using sample = suiteOf({
      hangs: hangs.padEnd(900),
      good: PASSES.padEnd(600),
      last: `test('fails', () => raise('first line\\nsecond line')); ${hangs}`,
    });
    const running = start(sample);
    await waitUntil('the failure is printed', () => running.says('second line'), { deadlineMs: 120_000 });
    running.kill(signal);
    const { code, output, seed } = await running.ended;
    expect(code).not.toBe(0);
    expect(output.includes('| total | 3 | 2 | 1 |')).toBe(signal === 'SIGINT');

    expect(await start(sample, { ...CURED, RECORD: '1' }).ended).toMatchObject({
      code: 0,
      ran: ['hangs', 'last'],
      seed,
    });
    expect(Object.keys(readTimes(sample.root))).toHaveLength(3);
  },
);

test('a passed file runs again after a crash of the teardown, with another seed, on request, and after an edit', async () => {
  using sample = suiteOf({ good: PASSES });
  const again = { code: 0, ran: ['good'] };
  expect(await start(sample, { CRASH: '1' }).ended).toMatchObject({ code: 1 });
  expect(await start(sample).ended).toMatchObject(again);
  expect(await start(sample, { STRANDLINE_TEST_SEED: '1' }).ended).toMatchObject({ ...again, seed: '1' });
  expect(await start(sample, { STRANDLINE_TEST_SEED: '1' }).ended).toMatchObject({ code: 0, ran: [] });
  const fresh = await start(sample, { FRESH: '1' }).ended;
  expect(fresh).toMatchObject(again);
  expect(fresh.seed).not.toBe('1');

  sample.write('good.test.js', `${PRELUDE} appendFileSync('untracked', ''); ${PASSES}`);
  const edited = await start(sample).ended;
  expect(edited).toMatchObject(again);
  expect(edited.output).toContain('Files changed while the tests ran');
});

test('only the chosen tests of a file run, and a required one that is renamed or skipped fails the step', async () => {
  using sample = suiteOf(
    {
      kept: `${PASSES} test('of another command', () => raise('it ran'));`,
      unserved: `beforeAll(() => raise('No server.', 'SERVER_UNAVAILABLE')); ${PASSES}`,
      renamed: `test('succeeds', () => {});`,
      skipped: `test.skip('passes', () => {});`,
    },
    { testNames: '^passes', required: ['passes'] },
  );
  const { output } = await start(sample).ended;
  expect(output).toMatch(/kept \| 1 \| 0 \| 1 \| 0 \| 0 \| \d+ \| ok/);
  expect(output).toContain('failed: renamed.test.js: No test named "passes" ran');
  expect(output).toContain('failed: skipped.test.js: No test named "passes" ran');
  expect(output).not.toContain('unserved.test.js: No test named');
  expect(output).toContain('── sample: FAILED');
});
