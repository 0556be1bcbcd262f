import { databaseKinds, testOutbox, waitUntil, type TestOutbox } from '@strandline/test-kit';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { deadLetters, type DeadLetter } from 'strandline';
import { describe, expect, test } from 'vitest';
import { lettersIn } from '../shared/failing-shop.js';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

/** More starts than it may take: six, and three for each move of the offset, to the transaction and past its first row. */
const LIVES = 13;
/** So many processes one after the other, on a machine that may have two busy cores. */
const PATIENCE = 120_000;

/** How a handler takes its process with it. */
const ENDS = {
  'process.exit': 'process.exit(3)',
  'a native crash': "process.kill(process.pid, 'SIGSEGV')",
  'no memory': 'for (const kept = []; ; ) kept.push(new Array(100_000).fill(kept.length))',
} as const;

/** A pipeline in processes of its own, whose handler ends them at the events of a key. */
class Mine implements AsyncDisposable {
  readonly folder = new CommandFolder();

  constructor(
    readonly outbox: TestOutbox,
    end: string,
  ) {
    const choice = outbox.sourceChoice();
    const source =
      'mysql' in choice
        ? `mysql(${JSON.stringify(choice.mysql)})`
        : `postgres(${JSON.stringify(choice.postgres)})`;
    writeFileSync(
      this.folder.file(CONFIG),
      `import { deadLetters, definePipeline, fileOffsets, mysql, postgres } from 'strandline';
      import { appendFileSync } from 'node:fs';
      export default definePipeline({
        name: 'orders',
        source: ${source},
        offsets: fileOffsets({ directory: 'offsets' }),
        deadLetters: deadLetters(${JSON.stringify(lettersIn(outbox.url))}),
        commitInterval: 10,
        async handle({ id, key }) {
          if (key.startsWith('at once')) ${end};
          // Others are in flight beside it.
          if (key === 'poison') await new Promise((resolve) => setTimeout(resolve, 50));
          if (key === 'poison') ${end};
          await new Promise((resolve) => setTimeout(resolve, 5));
          appendFileSync('handled', key + id + '\\n');
        },
      });`,
    );
  }

  start(): StrandlineCommand {
    return this.folder.start(['run'], { env: { NODE_OPTIONS: '--max-old-space-size=96' } });
  }

  async letters(): Promise<readonly DeadLetter[]> {
    const desk = deadLetters(lettersIn(this.outbox.url)).desk();
    const letters = await desk.list('orders', {}, { after: null, limit: 100 });
    await desk.close();
    return letters;
  }

  handled(): string[] {
    const file = this.folder.file('handled');
    return existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.folder[Symbol.asyncDispose]();
  }
}

describe.each(
  databaseKinds.flatMap((kind, n) => [{ kind, end: Object.keys(ENDS)[n % 3] as keyof typeof ENDS }]),
)('$kind: an event whose handler ends the process by $end', ({ kind, end }) => {
  test(
    'is found among those that were in flight, and parked with the evidence; the others are handled',
    { timeout: PATIENCE },
    async () => {
      await using outbox = await testOutbox(kind);
      await using mine = new Mine(outbox, ENDS[end]);
      const first = mine.start();
      await first.says('"msg":"ready: running orders"');
      const [a1, bad, b3, follower, c5] = await outbox.insert(
        ['a', 'poison', 'b', 'poison', 'c'].map((key) => ({ key })),
      );
      await first.exitCode();
      let lives = 1;
      let last: StrandlineCommand | undefined;
      while ((await mine.letters()).length < 2) {
        expect(lives, 'lives until it was found').toBeLessThan(LIVES);
        last = mine.start();
        lives += 1;
        const ended = last.exitCode().then(() => true);
        const found = waitUntil('both are parked', async () => (await mine.letters()).length === 2, {
          deadlineMs: 60_000,
          everyMs: 50,
        }).then(() => false);
        if (!(await Promise.race([ended, found]))) break;
        found.catch(() => undefined);
      }
      const [head, behind] = await mine.letters();
      expect(head).toMatchObject({
        reason: 'crash',
        event: { id: bad, key: 'poison' },
        failure: { error: { code: 'HANDLER_CRASH' } },
      });
      expect(behind).toMatchObject({ reason: 'behind', event: { id: follower } });
      // Three ends at one place make it a suspect, two more convict it; the first ones may have got on a little.
      expect(lives).toBeGreaterThanOrEqual(6);
      await waitUntil('the others are handled', () => new Set(mine.handled()).size === 3);
      expect(new Set(mine.handled())).toEqual(
        new Set([`a${String(a1)}`, `b${String(b3)}`, `c${String(c5)}`]),
      );
      const [d6] = await outbox.insert([{ key: 'd' }]);
      await waitUntil('the next one is handled', () => mine.handled().includes(`d${String(d6)}`));
      last?.child.kill('SIGTERM');
      expect(await last?.exitCode()).toBe(0);
    },
  );
});

test(
  'a pipeline that was stopped in order, or killed while it got on, suspects nobody',
  { timeout: PATIENCE },
  async () => {
    await using outbox = await testOutbox('postgres');
    await using mine = new Mine(outbox, ENDS['process.exit']);
    for (let life = 0; life < 7; life += 1) {
      const run = mine.start();
      await run.says('"msg":"ready: running orders"');
      const [id] = await outbox.insert([{ key: 'a' }]);
      await waitUntil('it is handled', () => mine.handled().includes(`a${String(id)}`));
      run.child.kill(life % 2 === 0 ? 'SIGTERM' : 'SIGKILL');
      await run.exitCode();
      expect(run.stderr + run.stdout).not.toContain('one at a time to find the cause');
    }
    expect(await mine.letters()).toEqual([]);
  },
);

/** Starts processes until so many events are parked, and returns how many have crashed before that. */
async function crashesUntilParked(mine: Mine, count: number): Promise<number> {
  for (let crashes = 0; ; crashes += 1) {
    expect(crashes, 'crashes until they were found').toBeLessThan(LIVES * count);
    const run = mine.start();
    const isParked = async (): Promise<boolean> => (await mine.letters()).length === count;
    await waitUntil(
      'it has crashed, or they are parked',
      async () => run.child.exitCode !== null || isParked(),
      {
        deadlineMs: 60_000,
        everyMs: 50,
      },
    );
    if (await isParked()) return crashes;
  }
}

test(
  'sessions that call no handler are not crashes, and events that end the process at its first call are still found',
  { timeout: PATIENCE },
  async () => {
    await using outbox = await testOutbox('postgres');
    await using mine = new Mine(outbox, ENDS['process.exit']);
    const killedWhenReady = async (): Promise<void> => {
      const run = mine.start();
      await run.says('"msg":"ready: running orders"');
      run.child.kill('SIGKILL');
      await run.exitCode();
      expect(run.stderr + run.stdout).not.toContain('one at a time to find the cause');
    };
    await killedWhenReady();
    expect(await mine.folder.start(['pause']).exitCode()).toBe(0);
    const ids = await outbox.insert([{ key: 'at once a' }, { key: 'at once b' }]);
    for (let life = 0; life < 4; life += 1) await killedWhenReady();
    expect(await mine.folder.start(['resume']).exitCode()).toBe(0);

    // Three begin the search, and each event takes two more.
    expect(await crashesUntilParked(mine, 2)).toBeGreaterThanOrEqual(7);
    expect(await mine.letters()).toMatchObject(ids.map((id) => ({ reason: 'crash', event: { id } })));
  },
);
