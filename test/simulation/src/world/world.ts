/*
 * Besides the rules of `Promises`, the world checks those of a burst.
 *
 * A burst has two to four times as many failing keys as the window holds. Its seed selects explicit retry options, `onFailure`,
 * batches and up to three faults, such as a crash or a pause. While the failing keys still fail, every healthy event must be delivered
 * within 10 s of the last fault, plus 4 s for each window of events in the log. In one schedule of ten, all keys fail for 20 s
 * instead, and no event may reach the dead-letter table.
 */
import { StrandlineError, type Controls, type Offset, type PipelineOffsets } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import type { PipelineConfig } from '@strandline/delivery';
import { MemoryDeadLetters } from '@strandline/test-kit/memory-dead-letters';
import { Random } from '@strandline/test-kit/random';
import { Clock } from '../clock.js';
import { ALL_KEYS, Promises, type Seen } from '../promises.js';
import { Draws } from '../draws.js';
import { allowFor, exempt } from '../exemptions.js';
import { GroupOracle } from '../groups/oracle.js';
import type { PlannedFault, Scenario } from '../scenario.js';
import { WaitOracle } from '../waits/oracle.js';
import { Destination, problemOfOutage } from './destination.js';
import type { Call } from './handlers.js';
import { Log, type Row } from './log.js';
import { configOf, Member, PARKING_CONCURRENCY, PIPELINE } from './member.js';
import { Server } from './server.js';
import { UnfinishedWork } from './unfinished-work.js';

/** Milliseconds after which the server disconnects a silent client. */
const SERVER_TIMEOUT = 1_200;
/** Milliseconds of the longest freeze after which a process does not confirm its ownership. */
const SHORT_FREEZE = 1_000;
/** Milliseconds after which a supervisor kills a process that does not stop. */
const STOP_TIMEOUT = 300;
/** Milliseconds within which all work must finish after the faults. */
const QUIET = 60_000;
/** The same without an operator: long enough for the slow retries of parked and halted keys. */
const UNATTENDED = 900_000;
/** Milliseconds within which all keys without a hung handler must finish. */
const ISOLATED = 10_000;
/** Milliseconds more for each window of events in a burst. A probe for each of its keys would take 15 to 40 s. */
const PER_WINDOW = 4_000;

const NO_KEYS: ReadonlySet<string> = new Set();

/** A schedule has broken a promise. */
export class ScheduleError extends Error {
  override readonly name = 'ScheduleError';
}

/** The clock, servers and processes of one schedule. */
export class World {
  readonly clock = new Clock();
  readonly draws: Draws;
  readonly chance: () => number;
  readonly log: Log;
  readonly server: Server;
  readonly destination: Destination;
  readonly promises: Promises;
  /** Null without groups. */
  readonly groups: GroupOracle | null;
  /** Null unless keys wait for minutes. */
  readonly waits: WaitOracle | null;
  readonly offsets: PipelineOffsets;
  readonly letters: MemoryDeadLetters;
  readonly unfinishedLetters = new UnfinishedWork();
  /** The handler calls that have not ended, in all processes. */
  readonly calls = new Set<Call>();
  /** Handlers that do not end. */
  readonly hung = new Set<{
    readonly member: Member;
    readonly call: Call;
    readonly keys: readonly string[];
    readonly end: () => void;
  }>();
  offsetsAway = 0;
  lettersAway = 0;
  isQuiet = false;
  readonly #processes: (Member | null)[] = [];
  readonly #brieflyFrozen = new Set<Member>();
  readonly #storage = new Map<string, Offset>();
  readonly #config: PipelineConfig;
  #lives = 0;
  #latencies = 0;
  /** An error of a pipeline that a restart cannot fix. */
  #fault: Error | null = null;

  /** @param trace receives the lines of the trace */
  constructor(
    readonly scenario: Scenario,
    private readonly trace: ((line: string) => void) | null = null,
  ) {
    this.draws = new Draws(scenario.seed);
    const random = new Random(~scenario.seed);
    this.chance = () => random.unit();
    this.log = new Log(scenario.ownEnd);
    this.server = new Server(this.log);
    this.destination = new Destination(scenario);
    this.promises = new Promises(
      this.log,
      () => this.clock.now,
      (line) => {
        this.#traceLine(line);
      },
    );
    this.groups = scenario.grouping === undefined ? null : new GroupOracle(this, scenario.grouping);
    this.waits = scenario.waits === undefined ? null : new WaitOracle(this);
    this.offsets = memoryOffsets({ storage: this.#storage });
    this.letters = new MemoryDeadLetters(() => this.clock.wall, {
      checkpoints: scenario.checkpoints === true,
    });
    this.#config = configOf(this);
  }

  get seen(): Seen {
    return this.promises.seen;
  }

  /** The process that owns the log, if one does. */
  get owner(): Member | null {
    return this.#processes.find((member) => member !== null && this.promises.isOwner(member)) ?? null;
  }

  /** Plays the faults, and then a quiet period in which all work must finish. Throws the first violation. */
  async play(): Promise<void> {
    const { commits, faults, processes } = this.scenario;
    for (const { at, keys, groups } of commits)
      this.clock.after(at, () => {
        this.#traceLine(() => `commits ${keys.join(' ')}`);
        this.log.commit(keys, groups);
      });
    for (const fault of faults)
      this.clock.after(fault.at, () => {
        this.#strike(fault);
      });
    for (let index = 0; index < processes; index += 1) this.#boot(index);
    const last = Math.max(0, commits.at(-1)?.at ?? 0, ...faults.map((fault) => fault.at + lengthOf(fault)));
    await this.#until(() => this.clock.now > last, last + 1);
    if (this.scenario.grouping?.timed) await this.#groupsAreServed();
    this.#traceLine(() => 'the faults are over');
    this.isQuiet = true;
    if (this.scenario.unattended === undefined) await this.#isolated();
    if (this.scenario.unattended?.kind === 'poison') await this.#poisonIsSetAside();
    if (this.scenario.unattended?.kind === 'burst') await this.#burstIsPassed();
    await this.#finish();
  }

  /** Draws a network delay in milliseconds. */
  latency(): number {
    this.#latencies += 1;
    return 0.05 + this.draws.unit('network', this.#latencies) * 2;
  }

  /** Fails the schedule with an error that a restart cannot fix. */
  fail(error: Error): void {
    this.#fault ??= error;
  }

  /** Kills a process, as SIGKILL or a crash does. Its supervisor starts another. */
  die(member: Member): void {
    if (member.isDead) return;
    this.#traceLine(() => `${member.name} is gone`);
    member.isDead = true;
    for (const entry of this.hung) if (entry.member === member) this.hung.delete(entry);
    const { session, index, life } = member;
    this.#processes[index] = null;
    if (session !== null)
      this.clock.after(this.draws.between(3, 40, 'restart', life, 1), () => {
        this.server.free(session);
      });
    this.clock.after(this.draws.between(2, 60, 'restart', life), () => {
      if (this.#processes[index] === null) this.#boot(index);
    });
  }

  #boot(index: number): void {
    this.#lives += 1;
    this.#traceLine(() => `process ${String(this.#lives)} is started`);
    const member = new Member(this, index, this.#lives, this.#config);
    this.#processes[index] = member;
    this.clock.as(member, () => {
      const { pipeline } = member;
      pipeline.start().catch((error: unknown) => {
        this.#ended(member, error);
      });
      pipeline.finished.then(
        () => {
          this.die(member);
        },
        (error: unknown) => {
          this.#ended(member, error);
        },
      );
    });
  }

  /** A pipeline may end by itself only with a transient error. */
  #ended(member: Member, error: unknown): void {
    if (!(error instanceof StrandlineError) || !error.transient) this.fail(error as Error);
    this.die(member);
  }

  #traceLine(line: () => string): void {
    this.trace?.(`${this.clock.now.toFixed(1).padStart(8)}  ${line()}`);
  }

  #strike(fault: PlannedFault): void {
    this.#traceLine(() => JSON.stringify(fault));
    switch (fault.kind) {
      case 'kill':
        this.#with(fault.member, (member) => {
          this.die(member);
        });
        return;
      case 'stop':
        this.#with(fault.member, (member) => {
          this.#stop(member);
        });
        return;
      case 'pause':
        this.#with(fault.member, (member) => {
          this.#pause(member, fault.lasts);
        });
        return;
      case 'cut':
        this.#with(fault.member, (member) => {
          if (!allowFor('shortFreeze', this.#brieflyFrozen.has(member))) member.stream?.cut(fault.lasts);
        });
        return;
      case 'skew':
        this.#with(fault.member, (member) => {
          member.clockSkew += fault.by;
        });
        return;
      case 'offsets away':
        this.offsetsAway += 1;
        this.clock.after(fault.lasts, () => {
          this.offsetsAway -= 1;
        });
        return;
      case 'letters away':
        this.lettersAway += 1;
        this.clock.after(fault.lasts, () => {
          this.lettersAway -= 1;
        });
        return;
      case 'outage':
        this.#outage(fault.lasts);
        return;
      case 'group outage':
      case 'throttle':
        this.destination.ofGroups.add(fault);
        this.clock.after(fault.lasts, () => this.destination.ofGroups.delete(fault));
        return;
      case 'group hang':
        this.destination.hanging.add(fault.group);
        this.clock.after(fault.lasts, () => this.destination.hanging.delete(fault.group));
        return;
      case 'retry group':
      case 'discard group':
        this.#operateOnGroup(fault.kind, fault.group);
        return;
      case 'retry':
      case 'skip':
      case 'discard':
        void this.#operate(fault.kind, fault.key);
        return;
      case 'hold':
        void this.#order(fault.key, true);
        this.#letGo(fault.key, fault.lasts);
        return;
      case 'rest':
        void this.#order(ALL_KEYS, true);
        this.#letGo(ALL_KEYS, fault.lasts);
        return;
      case 'hold here':
        this.#with(fault.member, (member) => {
          this.#holdHere(member, fault.key);
        });
        this.#letGo(fault.key, fault.lasts);
        return;
      case 'try now':
      case 'park now':
      case 'skip now':
        if (fault.kind === 'park now') this.destination.needOperator.add(fault.key);
        this.#with(fault.member, (member) => {
          this.#operateHere(member, fault.kind, fault.key);
        });
    }
  }

  #outage(lasts: number): void {
    const { destination, promises, scenario } = this;
    const before = { givenUp: this.#givenUp(), threshold: this.#threshold() };
    destination.beginOutage();
    this.clock.after(lasts, () => {
      this.#traceLine(() => 'the outage is over');
      destination.outages -= 1;
      if (scenario.unattended?.kind !== 'outage') return;
      // A call from before the outage can close the breaker during it.
      const { breakerKeys } = scenario.unattended;
      const threshold = Math.max(breakerKeys, before.threshold, this.#threshold());
      const raisedBy = threshold / breakerKeys;
      const problem = problemOfOutage({
        lasted: lasts,
        openings: promises.seen.terms * raisedBy,
        givenUp: this.#givenUp() - before.givenUp,
        calls: destination.refusedCalls,
      });
      if (
        problem !== null &&
        !exempt('raisedThreshold', raisedBy > 1 && destination.refusedKeys.size < threshold)
      )
        promises.broken ??= problem;
    });
  }

  #threshold(): number {
    return Math.max(0, ...this.#processes.map((member) => member?.threshold.at(this.clock.now) ?? 0));
  }

  /** The healthy keys are handled and the poison keys are parked or halted. Then the poison keys recover. */
  async #poisonIsSetAside(): Promise<void> {
    const { poisonKeys } = this.destination;
    await this.#until(
      () => this.promises.isDoneBut(poisonKeys) && this.#givenUp() >= poisonKeys.size,
      ISOLATED,
    );
    this.promises.nothingWaitsBut(poisonKeys);
    if (this.#givenUp() < poisonKeys.size)
      this.promises.broken ??= 'a poison key is neither parked nor halted';
    this.#raise();
    // Waiting for the slow retry takes as long as thirty other schedules, so an operator usually steps in.
    if (this.chance() > 0.1) for (const key of poisonKeys) this.destination.needOperator.add(key);
    poisonKeys.clear();
  }

  /** The healthy events are handled while the poison keys still fail. Then those recover, and an operator retries them. */
  async #burstIsPassed(): Promise<void> {
    const { poisonKeys, isPoison, needOperator } = this.destination;
    const { rows } = this.log;
    const { options, burst, batching } = this.scenario;
    const isBatchOfOneKey = options.batch > 1 && (batching?.acrossKeys ?? null) === null;
    let allowed = ISOLATED + PER_WINDOW * Math.ceil(rows.length / options.window);
    const healthy = rows.filter((row) => !isPoison(row));
    const waiting = (): Row | undefined => healthy.find((row) => !this.promises.hasSucceeded(row));
    await this.#until(() => waiting() === undefined, allowed);
    const late = healthy.filter((row) => !this.promises.hasSucceeded(row));
    const areBehindBad = burst?.onFailure === 'skip' && late.every(({ event }) => poisonKeys.has(event.key));
    if (late.length > 0 && exempt('retriedWhole', isBatchOfOneKey && areBehindBad)) {
      allowed += ISOLATED;
      await this.#until(() => waiting() === undefined, ISOLATED);
    }
    const row = waiting();
    if (row !== undefined)
      this.promises.broken ??= `a healthy event waits behind failing keys: row ${String(row.n)} of ${row.event.key}, after ${String(allowed)} ms`;
    this.#raise();
    this.#traceLine(() => 'the poison keys recover');
    for (const key of poisonKeys) needOperator.add(key);
    poisonKeys.clear();
  }

  /** The backlogs drain without an operator, while the waits are measured. Then the poison keys recover, and get one. */
  async #groupsAreServed(): Promise<void> {
    const { poisonKeys, needOperator } = this.destination;
    for (let left = QUIET; left > 0 && this.groups?.hasWork === true; left -= 500)
      await this.#until(() => false, 500);
    this.groups?.stopTiming();
    for (const key of poisonKeys) needOperator.add(key);
    poisonKeys.clear();
  }

  /** Dead letters and halted keys. */
  #givenUp(): number {
    const halted = this.#processes.map((member) => member?.pipeline.status().halted ?? 0);
    return halted.reduce((sum, count) => sum + count, this.promises.seen.parked);
  }

  #letGo(key: string, lasts: number): void {
    this.clock.after(lasts, () => void this.#order(key, false));
  }

  /** An operator outside the processes changes the controls in the offset store. */
  async #order(key: string, isHeld: boolean): Promise<void> {
    const { controls } = this.offsets;
    if (!isHeld) this.promises.letGo(key);
    for (let done: Controls | null = null; done === null;) {
      const read = await controls.load(PIPELINE);
      const held = read.held.filter((one) => one.key !== key);
      const by = { by: 'somebody', at: '', note: '' };
      const paused = isHeld ? by : null;
      const next =
        key === ALL_KEYS
          ? { paused, held: read.held }
          : { paused: read.paused, held: isHeld ? [...held, { key, ...by }] : held };
      done = await controls.change(PIPELINE, read, next);
    }
    if (isHeld) this.promises.held(key);
  }

  #holdHere(member: Member, key: string): void {
    if (member.isPaused) return;
    this.clock.as(member, () => {
      member.pipeline.control.hold(key).then(
        async ({ here }) => {
          const { held } = await this.offsets.controls.load(PIPELINE);
          // The key may have been released before the reply arrived.
          if (!here || !held.some((one) => one.key === key)) return;
          this.promises.held(key);
          if (this.promises.isOwner(member)) this.promises.obeys(member, key);
        },
        (error: unknown) => {
          this.#refused(error);
        },
      );
    });
  }

  #operateHere(member: Member, kind: 'try now' | 'park now' | 'skip now', key: string): void {
    if (member.isPaused) return;
    this.clock.as(member, () => {
      const { control } = member.pipeline;
      const how = { 'try now': 'retry', 'park now': 'park', 'skip now': 'skip' } as const;
      control[how[kind]](key).catch((error: unknown) => {
        this.#refused(error);
      });
    });
  }

  #operateOnGroup(kind: 'retry group' | 'discard group', group: string): void {
    const { owner } = this;
    if (owner === null || owner.isPaused) return;
    if (kind === 'discard group') this.destination.removed.add(group);
    this.clock.as(owner, () => {
      const { deadLetters } = owner.pipeline;
      const done =
        kind === 'retry group'
          ? deadLetters?.retry({ group, state: 'waiting' })
          : deadLetters?.discardGroup?.(group);
      done?.catch((error: unknown) => {
        this.#refused(error);
      });
    });
  }

  /** A command may be refused with any StrandlineError except a broken invariant. */
  #refused(error: unknown): void {
    if (!(error instanceof StrandlineError) || error.code === 'INVARIANT') this.fail(error as Error);
  }

  #with(index: number, strike: (member: Member) => void): void {
    const member = this.#processes[index];
    if (member !== undefined && member !== null) strike(member);
  }

  #stop(member: Member): void {
    this.clock.as(member, () => void member.pipeline.stop());
    this.clock.after(STOP_TIMEOUT, () => {
      this.die(member);
    });
  }

  #pause(member: Member, lasts: number): void {
    const { stream } = member;
    // A disconnected client must time out before the server releases its lock, and a frozen process could not.
    if (member.isPaused || allowFor('shortFreeze', lasts <= SHORT_FREEZE && stream?.isUnaware === true))
      return;
    if (lasts <= SHORT_FREEZE) this.#brieflyFrozen.add(member);
    member.isPaused = true;
    const isDropped = lasts > SERVER_TIMEOUT && stream !== null && !stream.isCut;
    if (isDropped)
      this.clock.after(SERVER_TIMEOUT, () => {
        stream.ended();
      });
    this.clock.after(lasts, () => {
      member.isPaused = false;
      this.#brieflyFrozen.delete(member);
      this.promises.wasCutOff(member);
      this.clock.resume(member);
      if (isDropped)
        this.clock.answer(member, 0, () => {
          stream.noticeDisconnect(this.clock.now);
        });
    });
  }

  async #operate(kind: 'retry' | 'skip' | 'discard', key: string): Promise<void> {
    this.unfinishedLetters.finish();
    const operator = this.letters.desk();
    const filter = { key, state: 'waiting' } as const;
    if (kind === 'retry') {
      await operator.retry(PIPELINE, filter);
      return;
    }
    const waiting = await operator.list(PIPELINE, filter, { after: null, limit: 1_000 });
    if (waiting.length === 0) return;
    if (kind === 'skip') {
      const skipped = await operator.skipHead(PIPELINE, key);
      if (skipped !== null) this.promises.leftOut(skipped.event);
    } else {
      await operator.discard(PIPELINE, key);
      for (const { event } of waiting) this.promises.leftOut(event);
    }
  }

  /** Checks that only the keys with hung handlers wait, if the concurrency and the window leave capacity for others. */
  async #isolated(): Promise<void> {
    const { concurrency, window, maxPerKey, overflow } = this.scenario.options;
    const stuck = new Set([...this.hung].flatMap(({ keys }) => keys));
    if (stuck.size === 0 || this.promises.isDoneBut(stuck)) return;
    for (const key of this.groups?.limits.keysBehindHungCalls() ?? []) stuck.add(key);
    const backlogs = [...stuck].map((key) => this.log.ofKey(key));
    const stored = backlogs.filter((rows) =>
      rows.some((row) => this.promises.stateOf(row).letter !== 'none'),
    );
    const calls =
      stored.length >= PARKING_CONCURRENCY ? Math.min(concurrency, PARKING_CONCURRENCY) : concurrency;
    if (allowFor('noFreeCall', this.hung.size >= calls)) return;
    // Reading resumes when an eighth of the window is free.
    const fillsWindow =
      window < this.log.rows.length && backlogs.flat().length >= Math.floor((window * 7) / 8);
    // Every other value of `overflow` comes with the option `maxPerKey`.
    if (allowFor('fullWindow', overflow !== 'automatic' && fillsWindow)) return;
    if (allowFor('fullKey', overflow === 'pause' && backlogs.some(({ length }) => length >= maxPerKey)))
      return;
    // Either can begin during the wait.
    const allWork = (): boolean =>
      [...this.hung].every(
        ({ member }) =>
          !allowFor('formerOwnerWaits', !this.#owns(member)) &&
          !allowFor('crashSearch', member.pipeline.status().suspecting),
      );
    if (!allWork()) return;
    await this.#until(() => this.promises.isDoneBut(stuck) || !allWork(), ISOLATED);
    // A call that was running when the faults ended may have failed since.
    for (const key of this.groups?.limits.keysBehindHungCalls() ?? []) stuck.add(key);
    if (allWork()) this.promises.nothingWaitsBut(stuck);
    this.#raise();
  }

  /** Whether it owns the log according to the store as well, because another process's claim may have arrived late. */
  #owns(member: Member): boolean {
    const { epoch } = member.pipeline.status();
    return (
      this.promises.isOwner(member) && this.#storage.get(PIPELINE)?.epoch === epoch && !member.mayNotStart
    );
  }

  async #finish(): Promise<void> {
    for (const entry of this.hung) this.clock.answer(entry.member, 0, entry.end);
    const isOver = (): boolean =>
      this.promises.isDoneBut(NO_KEYS) && this.#isSaved() && !this.#hasParkedKey();
    await this.#until(isOver, this.scenario.unattended === undefined ? QUIET : UNATTENDED);
    this.promises.finished(this.#storage.get(PIPELINE) ?? null);
    if (this.#hasParkedKey()) this.promises.broken ??= 'a key stays parked though all its events are handled';
    this.#raise();
    for (const member of this.#processes) if (member !== null) member.isDead = true;
  }

  #hasParkedKey(): boolean {
    return this.#processes.some(
      (member) => member !== null && this.#owns(member) && member.pipeline.status().parked > 0,
    );
  }

  #isSaved(): boolean {
    return this.promises.isAtEnd(this.#storage.get(PIPELINE) ?? null);
  }

  /** Continues the schedule. After the faults, an operator releases parked keys and restarts processes with halted keys. */
  async #until(holds: () => boolean, most: number): Promise<void> {
    const end = this.clock.now + most;
    while (this.clock.now < end) {
      const next = Math.min(end, this.clock.now + 100);
      let isHelpDue = false;
      this.clock.after(next - this.clock.now, () => {
        isHelpDue = true;
      });
      await this.clock.play(() => isHelpDue || this.#isBroken() || holds(), next - this.clock.now);
      this.#raise();
      if (holds()) return;
      if (this.isQuiet) this.#help();
    }
  }

  #help(): void {
    for (const group of this.scenario.grouping?.lasting?.gone ?? [])
      this.#operateOnGroup('discard group', group);
    // A hold that was sent over the network may have arrived late.
    const ordered = this.scenario.faults.flatMap((fault) => (fault.kind === 'hold here' ? [fault.key] : []));
    for (const key of [ALL_KEYS, ...ordered]) void this.#order(key, false);
    const helped =
      this.scenario.unattended === undefined ? this.scenario.keys : [...this.destination.needOperator];
    if (helped.length === 0 || (this.#givenUp() > 0 && !allowFor('needsOperator', true))) return;
    // A key that has only overflowed must return by itself.
    const failed = this.letters
      .all(PIPELINE)
      .filter(({ reason, failure }) => reason !== 'overflow' || failure !== null);
    for (const key of helped)
      if (failed.some(({ event }) => event.key === key)) void this.#operate('retry', key);
    for (const member of this.#processes)
      if (member !== null && !member.isPaused && member.pipeline.status().halted > 0) this.#stop(member);
  }

  #isBroken(): boolean {
    return this.#fault !== null || this.promises.broken !== null;
  }

  #raise(): void {
    if (this.promises.broken !== null) throw new ScheduleError(this.promises.broken);
    if (this.#fault !== null)
      throw new ScheduleError(`a pipeline has stopped: ${String(this.#fault)}`, { cause: this.#fault });
  }
}

function lengthOf(fault: PlannedFault): number {
  return 'lasts' in fault ? fault.lasts : 0;
}
