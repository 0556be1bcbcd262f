import { hostname } from 'node:os';
import {
  advise,
  strandline,
  warning,
  type HeldKey,
  type InstanceReport,
  type Logger,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { PipelineError, readInstanceDetails } from '@strandline/delivery';
import { busyDigest, holdReportIn, holdReportOf, receiptsFor, type HoldReport } from './hold-receipts.js';
import type { ReplayHost } from './hold-store.js';

/** Milliseconds. */
const POLL_INTERVAL = 100;
const ACTIVE: ReadonlySet<string> = new Set(['starting', 'standby', 'running', 'stopping']);
/** Of three successive reports, the last was certainly made after the first was read. */
const REPORTS = 3;
/** Milliseconds between questions to the source, each of which opens a connection. */
const LOCK_INTERVAL = 1_000;

type Process = Partial<Pick<InstanceReport, 'host' | 'pid'>>;

/**
 * Stands for an owner that holds the source's lock but does not report. It is frozen, or cut off from its stores, and
 * may still run handlers.
 */
const SILENT: Process = {};
const WAIT_OR_STOP = 'Wait for it to reach its stores again, or stop it.';
const SILENT_OWNER = "A process holds the pipeline's lock in the source, but does not report as its owner";

/**
 * Waits until the live handlers have stopped for the keys of a replay's hold, by polling the reports of all the
 * pipeline's processes.
 *
 * An owner confirms the hold with a receipt in its report (`hold-receipts.ts`). A standby gives no receipt, and will
 * read the hold when it takes over. But it may have been taking over just as the hold was placed. So a standby counts
 * as harmless only once `REPORTS` successive reports have shown that it is not the owner.
 */
export class LiveHandlers {
  /** Whether an owner has made a checkpoint for this hold. */
  hasCheckpoint = false;
  readonly #live: ReplayHost;
  /** By key, which is undefined for all keys. */
  readonly #entries: ReadonlyMap<string | undefined, HeldKey>;
  readonly #timeout: number;
  readonly #log: Logger;
  /** By key digest. Once the hold is confirmed, this only shrinks. */
  #busy = new Map<string, Process>();
  /** By process: the times of the reports in which it was not the owner. */
  readonly #idleAt = new Map<string, Set<string>>();
  #unconfirmed: Process | undefined;
  #unsaved: Process | undefined;
  /**
   * Whether an owner may still have to confirm the hold, end a handler or save its progress. Once that is false, a
   * process that takes the source's lock need not be waited for, because it reads the hold first.
   */
  #awaitsOwner = true;
  #polling: Promise<void> | null = null;
  #nextPoll: Promise<void> | null = null;

  /** @param timeout milliseconds after which `confirmed` and `ended` throw `REPLAY_BUSY` */
  constructor(
    live: ReplayHost,
    entries: ReadonlyMap<string | undefined, HeldKey>,
    timeout: number,
    log: Logger,
  ) {
    this.#live = live;
    this.#entries = new Map(entries);
    this.#timeout = timeout;
    this.#log = log;
  }

  /** Resolves when no further live handler can start. */
  confirmed(signal: AbortSignal): Promise<void> {
    return this.#until(signal, () => this.#unconfirmed);
  }

  /** Resolves when no further live handler can start, and none is running. */
  ended(signal: AbortSignal): Promise<void> {
    return this.#until(signal, () => this.#unconfirmed ?? [...this.#busy.values()][0]);
  }

  /**
   * Returns a process that has handled events of the held keys and not saved that yet. Keys whose handler is still
   * running are left out.
   *
   * A process that has died or lost its ownership does not count: its unsaved events are delivered again in any case,
   * and its successor has held the keys from its start.
   */
  async unsaved(): Promise<Process | undefined> {
    await this.#poll();
    return this.#unsaved;
  }

  isRunning(key: string): boolean {
    if (this.#busy.size === 0) return false;
    const entry = this.#entries.get(key) ?? this.#entries.get(undefined);
    return entry !== undefined && this.#busy.has(busyDigest(entry, key));
  }

  /** Resolves when the key's live handler has ended, or the signal aborts. */
  async keyEnded(key: string, signal: AbortSignal): Promise<void> {
    while (this.isRunning(key) && !signal.aborted) {
      // While the reports cannot be read, the handler counts as running.
      await (this.#nextPoll ??= pause(POLL_INTERVAL)
        .then(() => this.#poll())
        .catch(() => undefined)
        .finally(() => (this.#nextPoll = null)));
    }
  }

  async #until(signal: AbortSignal, blocker: () => Process | undefined): Promise<void> {
    const since = performance.now();
    for (;;) {
      await this.#poll();
      signal.throwIfAborted();
      const found = blocker();
      if (found === undefined) return;
      if (performance.now() - since >= this.#timeout) throw busyError(found);
      await pause(POLL_INTERVAL, signal);
    }
  }

  /** Only one read runs at a time, or a slow answer would replace a newer one. */
  #poll(): Promise<void> {
    return (this.#polling ??= this.#read().finally(() => (this.#polling = null)));
  }

  async #read(): Promise<void> {
    const live = this.#live;
    const reports = await live.offsets.instances.list(live.name);
    const sessions = live.sessions();
    const others = reports.filter(
      ({ id, state }) => ACTIVE.has(state) && (sessions.length === 0 || id !== live.instance),
    );
    const hasOwner =
      sessions.length > 0 || others.some(({ details }) => readInstanceDetails(details)?.source !== null);
    if (!hasOwner && this.#awaitsOwner && (await live.isOwned())) {
      if (this.#unconfirmed !== SILENT)
        this.#log.warn(
          warning('REPLAY_BUSY', WAIT_OR_STOP),
          `${SILENT_OWNER}. The replay is waiting for it.`,
        );
      this.#unconfirmed = this.#unsaved = SILENT;
      return pause(LOCK_INTERVAL);
    }
    this.#busy = new Map();
    this.#unconfirmed = undefined;
    this.#unsaved = undefined;
    if (sessions.length > 0) this.#note({ host: hostname(), pid: process.pid }, holdReportOf(sessions));
    for (const report of others) this.#note(report, holdReportIn(report.details), report);
    this.#awaitsOwner = hasOwner && [this.#unconfirmed, this.#unsaved, ...this.#busy.values()].some(Boolean);
  }

  /** @param report absent for this process */
  #note(one: Process, holds: HoldReport | undefined, report?: InstanceReport): void {
    const { own, isComplete } = receiptsFor(this.#entries.values(), holds);
    const isIdle = report !== undefined && this.#isIdle(report);
    if (!isComplete && !isIdle) this.#unconfirmed = one;
    for (const digest of own.flatMap((receipt) => receipt.busy)) this.#busy.set(digest, one);
    if (own.length === 0) return;
    if (holds?.replayHoldsSaved === true) this.hasCheckpoint = true;
    else this.#unsaved = one;
  }

  /** Counts the report, and says whether it is the latest of `REPORTS` that show the process not to be the owner. */
  #isIdle({ id, reportedAt, details }: InstanceReport): boolean {
    if (readInstanceDetails(details)?.source !== null) return false;
    const times = this.#idleAt.get(id) ?? new Set<string>();
    this.#idleAt.set(id, times.size < REPORTS ? times.add(reportedAt) : times);
    return times.size >= REPORTS;
  }
}

function busyError({ host, pid }: Process): Error {
  const [problem, remedy] =
    host === undefined
      ? [SILENT_OWNER, WAIT_OR_STOP]
      : [
          `Process ${String(pid)} on ${host} has not stopped handling live events of the replayed keys`,
          advise`Wait for its slow handlers to end (${strandline('status')} lists them).`,
        ];
  return new PipelineError('REPLAY_BUSY', `${problem}, so nothing was replayed.`, remedy, {
    transient: true,
  });
}
