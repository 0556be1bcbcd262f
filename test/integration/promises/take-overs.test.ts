import { setTimeout as sleep } from 'node:timers/promises';
import {
  sourceKinds,
  faultless,
  onceEach,
  PipelineRuns,
  testOutbox,
  waitUntil,
  type PipelineProcess,
  testRandom,
} from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';

/** Take-overs per database; `TAKE_OVERS=200` is the long run. */
const TAKE_OVERS = Number(process.env['TAKE_OVERS'] ?? 2);
const PATIENCE = { timeout: 120_000 + TAKE_OVERS * 10_000 };

/** Several processes of one pipeline, of which one works. */
class Crew {
  readonly #runs: PipelineRuns;
  #members: PipelineProcess[] = [];

  constructor(runs: PipelineRuns) {
    this.#runs = runs;
  }

  async fill(size: number): Promise<void> {
    while (this.#members.length < size) this.#members.push(await this.#runs.start());
  }

  /** The one whose handlers were called last. */
  async owner(): Promise<PipelineProcess> {
    const { history } = this.#runs;
    const isMember = (run: number): boolean => this.#members.some((member) => member.run === run);
    await history.until('one of them works', () => isMember(history.entries.at(-1)?.run ?? 0));
    const run = history.entries.at(-1)?.run;
    const owner = this.#members.find((member) => member.run === run);
    if (owner === undefined) throw new Error('nobody works');
    return owner;
  }

  /** Ends the owner and waits until another one works. */
  async lose(how: 'kill' | 'stop'): Promise<void> {
    const owner = await this.owner();
    this.#members = this.#members.filter((member) => member !== owner);
    const began = Date.now();
    if (how === 'kill') await owner.kill();
    else await owner.stop();
    const { history } = this.#runs;
    const isNew = (run: number): boolean => this.#members.some((member) => member.run === run);
    await history.until('another one works', () =>
      history.entries.some(({ run, at }) => isNew(run) && at >= began),
    );
  }

  async stop(): Promise<void> {
    // The owner last: nobody has to take over any more.
    const owner = await this.owner();
    for (const member of this.#members.filter((other) => other !== owner))
      expect(await member.stop()).toEqual({ code: 0, signal: null });
    expect(await owner.stop()).toEqual({ code: 0, signal: null });
  }
}

describe.each(sourceKinds)('%s: three processes of one pipeline', (kind) => {
  test(
    `lose and stop their owner ${String(TAKE_OVERS)} times at random instants: no gap, no swap, no two owners`,
    PATIENCE,
    async () => {
      await using outbox = await testOutbox(kind);
      const witness = await outbox.witness();
      await using runs = await PipelineRuns.prepare(outbox, {
        name: 'crew',
        behaviour: { delay: 5, jitter: true },
      });
      const crew = new Crew(runs);
      await crew.fill(3);
      await using writers = outbox.writers({ keys: 30, linger: 20 });
      for (let n = 0; n < TAKE_OVERS; n += 1) {
        await sleep(testRandom() * 300);
        await crew.lose(testRandom() < 0.7 ? 'kill' : 'stop');
        await crew.fill(3);
      }
      await writers.stop();
      const committed = await witness.events();
      await runs.history.untilSucceeded(committed.length);
      expect(outbox.check(committed, runs.history)).toMatchObject(faultless);
      await crew.stop();
    },
  );

  test('are restarted one after the other: nothing comes twice', PATIENCE, async () => {
    await using outbox = await testOutbox(kind);
    const witness = await outbox.witness();
    await using runs = await PipelineRuns.prepare(outbox, { name: 'rolling', behaviour: { delay: 2 } });
    const crew = new Crew(runs);
    await crew.fill(3);
    await using writers = outbox.writers({ keys: 30, linger: 20 });
    await waitUntil('they work', () => runs.history.refresh().entries.length > 0);
    for (let n = 0; n < 3; n += 1) {
      await crew.lose('stop');
      await crew.fill(3);
    }
    await writers.stop();
    const committed = await witness.events();
    await runs.history.untilSucceeded(committed.length);
    expect(outbox.check(committed, runs.history)).toEqual(onceEach);
    await crew.stop();
  });
});
