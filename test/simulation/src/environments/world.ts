import { StrandlineError } from '@strandline/core';
import { configure } from '@strandline/delivery';
import { Random } from '@strandline/test-kit/random';
import { Clock, type Machine } from '../clock.js';
import type { OffsetServer } from '../recovery/offset-server.js';
import { WAITING } from './account.js';
import { answer, succeed } from './operator.js';
import type { Client, Environment, Service } from './service.js';
import type { Site } from './site.js';
import { Steps, type Step } from './steps.js';

/** Production begins as the seed says, and the steps follow one by one. */
export interface EnvironmentScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  readonly steps: readonly Step[];
}

/** Milliseconds. */
const PATIENCE = 30_000;

/**
 * Runs the environments of one config. It sees only handler calls, writes to the stores, errors and the results of commands. With
 * `Account`, `Service` and the operator it checks:
 *
 * - An environment handles every row since its set-up in its key's order, and no earlier one. Only a fault excuses a repetition.
 * - A start in the same place never asks. Anywhere else it does, and the commands that it prints for the true answer lead to delivery.
 * - Until then it handles nothing. No environment ever changes another's offset or SQL store, and a former primary saves no offset.
 * - The id, the key part and the offset's name last until a reset, and no two environments share them.
 * - In the end `verify` reports `complete`, and a bookmark is still there.
 */
export class EnvironmentWorld {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly seen = { rows: 0, calls: 0, answers: 0, skipped: 0 };
  readonly sites: Site[] = [];
  readonly environments: Environment[] = [];
  /** The former primaries of a declared failover. */
  readonly fenced = new Set<Site>();
  /** The pipelines that each process has defined. */
  readonly configs = new WeakMap<Machine, readonly string[]>();
  isHandlerBroken = true;
  isOver = false;

  /** The next processes die right after this many writes each. A step sets these five. */
  crashes: number[] = [];
  /** Commands reach every database through one other address. */
  usesTunnel = false;
  keepsRestarting = false;
  bringStoreAlong: () => void = () => undefined;
  answered: (service: Service) => Promise<void> = () => Promise.resolve();

  readonly #writers = new Map<OffsetServer, Map<string, Environment>>();
  /** Each id and key part that has been seen. */
  readonly #identities = new Set<string>();
  #error: Error | null = null;

  constructor(
    readonly scenario: EnvironmentScenario,
    readonly trace?: (line: string) => void,
  ) {
    const random = new Random(~scenario.seed);
    this.chance = () => random.unit();
  }

  get services(): Service[] {
    return this.environments.flatMap(({ services }) => services);
  }

  async play(): Promise<void> {
    // The product keeps this list in a global, which all simulated processes would share.
    Object.defineProperty(globalThis, Symbol.for('strandline.defined'), {
      configurable: true,
      get: () =>
        new Set((this.clock.machine && this.configs.get(this.clock.machine))?.map((name) => ({ name }))),
    });
    this.clock.after(0, () => void this.#run().then(() => (this.isOver = true), this.fail.bind(this)));
    await this.clock.play(() => this.isOver || this.#error !== null, 30 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!this.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  broken(rule: string, detail: string): void {
    this.fail(new Error(`${rule}: ${detail}`));
  }

  sleep(delay: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.after(delay, resolve);
    });
  }

  /** The environment that has saved each name in an offset store. */
  writersIn(offsets: OffsetServer): Map<string, Environment> {
    const writers = this.#writers.get(offsets) ?? new Map<string, Environment>();
    this.#writers.set(offsets, writers);
    return writers;
  }

  /** Does the work in the client's process, which then ends unless it `stays`. Resolves with the refusal, or null. */
  async run(
    client: Client,
    work: (client: Client) => Promise<unknown>,
    stays = false,
  ): Promise<StrandlineError | 'killed' | null> {
    const { process, site } = client;
    const end: { error?: Error | null } = {};
    this.clock.answer(process, 0, () => {
      work(client).then(
        () => (end.error = null),
        (error: unknown) => (end.error = error as Error),
      );
    });
    await this.until(
      () => 'error' in end || process.isDead,
      'a command hangs',
      () => process.name,
      10,
    );
    if (!('error' in end)) return 'killed';
    const { error } = end;
    process.isDead ||= !stays;
    site.say(() => `${process.name} ends: ${String(error)}`);
    if (error === null || (error instanceof StrandlineError && error.code !== 'INVARIANT'))
      return error as StrandlineError | null;
    throw new Error(`an unexpected error: ${String(error)}`, { cause: error });
  }

  async until(isMet: () => boolean, rule: string, detail: () => string, every = 50): Promise<void> {
    for (const end = this.clock.now + PATIENCE; !isMet();) {
      if (this.clock.now > end) throw new Error(`${rule}: ${detail()}`);
      await this.sleep(every);
    }
  }

  /** Writes a row, and waits until each pipeline has delivered all that it can. The operator answers its question meanwhile. */
  async settle({ site, services }: Environment, except: readonly string[] = WAITING): Promise<void> {
    for (const service of services) {
      const lacking = (): number | undefined => service.account.lacking(site.rows, except)?.n;
      do {
        if (service.question !== null) await answer(service, service.question);
        site.write('z');
        const isDone = (): boolean =>
          service.question !== null || (!service.mustAsk && lacking() === undefined);
        await this.until(
          isDone,
          'a row is lost',
          () => `${site.address} ${service.name}, row ${String(lacking())}`,
        );
      } while (service.question !== null);
      service.truth = null;
    }
  }

  async #run(): Promise<void> {
    const { seed, steps } = this.scenario;
    for (const step of [{ kind: 'begin', seed } as const, ...steps]) {
      await new Steps(this, step.seed).take(step.kind);
      [this.crashes, this.usesTunnel] = [[], false];
      // An owner notices a store that has gone back when it next saves, and must have got over that before the next step.
      for (const pause of [300 + 1_200 * this.chance(), 100]) {
        await Promise.all(this.environments.map((one) => this.settle(one)));
        await this.sleep(pause);
      }
      for (const service of this.services) {
        service.account.recovered(service.environment.site.rows);
        await this.#checkIdentity(service);
      }
    }
    this.isHandlerBroken = false;
    await Promise.all(this.environments.map((one) => this.#finish(one)));
  }

  #checkIdentity(service: Service): Promise<void> {
    return succeed(service, async ({ options }) => {
      const { id = '', keyPart = null } = (await configure(options).environment?.identity()) ?? {};
      const identity = `${id} ${String(keyPart)}`;
      if ((keyPart === null) !== service.hasPlainName)
        this.broken('the idempotency keys are wrong', identity);
      if (identity !== (service.identity ?? identity)) this.broken('an identity changes', identity);
      for (const part of service.identity === null ? [id, keyPart ?? id + ' plain'] : []) {
        if (this.#identities.has(part)) this.broken('two environments share an identity', part);
        this.#identities.add(part);
      }
      service.identity = identity;
    });
  }

  async #finish(environment: Environment): Promise<void> {
    const { services, site } = environment;
    for (const service of services)
      await succeed(service, async ({ pipeline }) => [
        await pipeline.control.release('held'),
        await pipeline.retryAll(),
      ]);
    await this.settle(environment, []);
    await this.sleep(500);
    this.seen.rows += site.rows.length;
    for (const service of services) {
      this.seen.skipped += site.rows.length - service.account.handled.size;
      await succeed(service, async ({ pipeline }) => {
        if (service.hasBookmark && (await pipeline.bookmarks.list()).length !== 1)
          this.broken('a bookmark is lost', site.address);
        const report = await pipeline.verify();
        const doubts = report.doubts.map(({ code }) => code);
        if (report.verdict === 'missing' || doubts.join() !== service.doubts.join())
          this.broken('verify is not complete', JSON.stringify(report));
      });
    }
  }
}
