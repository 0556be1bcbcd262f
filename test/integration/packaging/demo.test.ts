import { prepareMysql } from '@strandline/servers';
import { sourceKinds } from '@strandline/test-kit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { DemoRun } from './demo-run.js';

/** A supervisor notices at once that its parent is gone, and then gives the server five seconds to stop. */
const goneWithinMs = 10_000;

describe.runIf(process.platform === 'linux')('the demo', () => {
  let run: DemoRun | undefined;
  afterEach(() => run?.child.kill('SIGKILL'));

  test.each(sourceKinds)(
    'on %s, Strandline misses no event through two kills, the id cursor does, and no process is left',
    async (kind) => {
      // The demo uses no containers.
      if (kind === 'mysql') await prepareMysql(undefined, 'local');
      run = new DemoRun('--json', '--seconds', '4', ...(kind === 'postgres' ? [] : [`--${kind}`]));
      await run.expectSuccess();
    },
  );

  test('with --failover each event is applied once and in order through the loss of the primary', async () => {
    run = new DemoRun('--failover', '--json', '--seconds', '4');
    expect(await run.exit()).toBe(0);
    const line = JSON.parse(run.stdout) as { committed: number };
    expect(line).toMatchObject({ handled: line.committed, missed: 0, duplicates: 0, orderViolations: 0 });
    expect(line.committed).toBeGreaterThan(0);
    expect(run.stderr).toContain('Strandline has created a new slot');
    expect(run.processes()).toEqual([]);
  });

  test.each([
    ['SIGTERM', 143],
    ['SIGKILL', null],
  ] as const)('no process is left after %s', async (signal, exitCode) => {
    run = new DemoRun('--json');
    await run.underWay();
    expect(run.processes().length).toBeGreaterThan(3);

    run.child.kill(signal);

    expect(await run.exit()).toBe(exitCode);
    await vi.waitFor(
      () => {
        expect(run?.processes()).toEqual([]);
      },
      { timeout: goneWithinMs, interval: 50 },
    );
  });

  test('a wrong argument prints the usage and exits with 2', async () => {
    run = new DemoRun('--seconds', 'soon');
    expect(await run.exit()).toBe(2);
    expect(run.stderr).toContain('--seconds must be a number from 4 to 3600 (got soon).');
  });
});
