import { randomUUID } from 'node:crypto';
import { StrandlineError, type InstanceReport, type WaitingKey } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { splitHolds } from '../state/replay-holds.js';
import { isThrottled } from '../status/group-status.js';
import { readInstanceDetails, type InstanceDetails } from '../status/instance-details.js';
import { errorFields } from '../support/error-fields.js';
import { yieldToEventLoop } from '../support/promises.js';
import { sum } from '../support/sums.js';
import type { OperatedSession, OperationsContext } from './context.js';
import type { DeadLetterClient } from './dead-letters.js';
import { publish } from './messages.js';

/** Milliseconds for which other processes are awaited, and between checks for their replies. */
const TIMEOUT = 8_000;
const POLL_INTERVAL = 200;
/** Milliseconds until an owner's report is surely newer than the request. */
const REPORT_DELAY = 2_200;
/** Keys that are retried between yields to the event loop. */
const CHUNK = 256;

const REQUEST = 'retry-all';
const REPLY = 'retried';

/** Numbers of keys. */
export interface RetriedKeys {
  /** Released from the dead-letter table. */
  readonly parked: number;
  /** Halted or in backoff. */
  readonly live: number;
  /** False when a process with such keys did not reply, so that they may not have been retried. */
  readonly complete: boolean;
}

/**
 * Retries every parked, halted and backing-off key. Live keys are in their owner's memory, so another process asks for it
 * through the instance register: it lists itself there in the state `retry-all`, and each owner replies with an entry of
 * its own. Entries expire, so a request cannot take effect later. Owners look for requests only while keys are failing.
 */
export class RetryAll {
  readonly #context: OperationsContext;
  readonly #deadLetters: DeadLetterClient | null;
  /** The listed requests that this process has made or served. */
  #known = new Set<string>();
  readonly #own = new Set<string>();
  #serving = false;

  constructor(context: OperationsContext, deadLetters: DeadLetterClient | null) {
    this.#context = context;
    this.#deadLetters = deadLetters;
  }

  async run(): Promise<RetriedKeys> {
    // Retrying dead letters checks the identity itself.
    if (this.#deadLetters === null) await this.#context.identity.check();
    const here = await this.#retryHere();
    // Keys that overflow, or were released before, have waiting dead letters too.
    const parked = await this.#parkedAndNotHeld();
    const released = (await this.#deadLetters?.retry()) ?? [];
    const { live, complete } = await this.#askOthers();
    return { parked: Math.min(parked, released.length), live: here + live, complete };
  }

  /** Called about once a second with this process's report. */
  serveRequests(details: InstanceDetails): void {
    if (this.#serving || !hasFailingKeys(details)) return;
    this.#serving = true;
    this.#serve()
      .catch((error: unknown) => {
        this.#context.log.debug({ err: errorFields(error) }, 'cannot check for retry-all requests');
      })
      .finally(() => {
        this.#serving = false;
      });
  }

  /** A held key is released from the table too, but nothing is retried before its hold ends. */
  async #parkedAndNotHeld(): Promise<number> {
    const { name, offsets } = this.#context;
    if (this.#deadLetters === null) return 0;
    const parked = await this.#deadLetters.parkedKeys();
    if (parked === 0) return 0;
    const { operators } = splitHolds((await offsets.controls.load(name)).held);
    const held = await this.#deadLetters.waitingKeys(operators.map(({ key }) => key));
    const isParked = ({ releaseAt }: WaitingKey): boolean =>
      releaseAt === null || Date.parse(releaseAt) > Date.now();
    return Math.max(0, parked - held.filter(isParked).length);
  }

  async #serve(): Promise<void> {
    const { name, offsets } = this.#context;
    const requests = (await offsets.instances.list(name)).filter(({ state }) => state === REQUEST);
    const fresh = requests.filter(({ id }) => !this.#known.has(id) && !this.#own.has(id));
    this.#known = new Set(requests.map(({ id }) => id));
    for (const { id } of fresh) await this.#publish(`${id}.${randomUUID()}`, REPLY, await this.#retryHere());
  }

  async #askOthers(): Promise<Pick<RetriedKeys, 'live' | 'complete'>> {
    const { name, offsets, runner, signal } = this.#context;
    const own = Math.min(1, runner.sessions().length);
    const owners = (reports: readonly InstanceReport[]): InstanceReport[] =>
      reports.filter(({ state }) => state === 'running');
    if (owners(await offsets.instances.list(name)).length <= own) return { live: 0, complete: true };
    const id = randomUUID();
    const startedAt = performance.now();
    let replies: InstanceReport[] = [];
    this.#own.add(id);
    try {
      await this.#publish(id, REQUEST, 0);
      for (;;) {
        await pause(POLL_INTERVAL, signal);
        const reports = await offsets.instances.list(name);
        const waited = performance.now() - startedAt;
        replies = reports.filter((report) => report.id.startsWith(`${id}.`));
        const failing = owners(reports).filter(({ details }) => hasFailingKeys(readInstanceDetails(details)));
        const expected = waited < REPORT_DELAY ? owners(reports).length : failing.length;
        const complete = replies.length >= expected - own;
        if (complete || waited > TIMEOUT || signal.aborted)
          return { live: sum(replies.map(keysOf)), complete };
      }
    } finally {
      // Entries that cannot be removed expire.
      for (const entry of [id, ...replies.map((reply) => reply.id)])
        await offsets.instances.leave(name, entry).catch(() => undefined);
      this.#own.delete(id);
    }
  }

  async #retryHere(): Promise<number> {
    let retried = 0;
    for (const session of this.#context.runner.sessions()) retried += await retryLiveKeys(session);
    return retried;
  }

  #publish(id: string, state: string, keys: number): Promise<void> {
    return publish(this.#context, id, state, { keys }, TIMEOUT);
  }
}

function hasFailingKeys(details: InstanceDetails | null): boolean {
  return (
    details !== null &&
    (details.halted + details.backoff + (details.retrying ?? 0) + (details.groups?.failing ?? 0) > 0 ||
      details.breaker?.state === 'open')
  );
}

function keysOf({ details }: InstanceReport): number {
  const { keys } = (details ?? {}) as { readonly keys?: unknown };
  return typeof keys === 'number' ? keys : 0;
}

/** A deferred key has not failed, and keeps its delay. While the breaker is open, one of the keys becomes its next probe. */
async function retryLiveKeys(session: OperatedSession): Promise<number> {
  const { executor, interventions, deadLetters } = session;
  const failed = [...executor.strands.values(), ...(deadLetters?.failingKeys() ?? [])].filter(
    ({ firstFailedAt }) => !Number.isNaN(firstFailedAt),
  );
  let retried = 0;
  for (const [index, { key, state, group }] of failed.entries()) {
    if (index % CHUNK === CHUNK - 1) await yieldToEventLoop();
    if (state !== 'halted' && state !== 'backoff' && state !== 'ready') continue;
    try {
      interventions.retry(key, {});
      // The delay that the destination has asked for still applies.
      if (state === 'halted' || !isThrottled(group, session)) retried += 1;
    } catch (error) {
      // The key is held, partly parked, or has moved on.
      if (!(error instanceof StrandlineError)) throw error;
    }
  }
  return retried;
}
