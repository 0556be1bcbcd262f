import {
  type InboxAccess,
  type InboxAnswer,
  type InboxCoverage,
  type InboxRequest,
  type Loss,
  type OutboxEvent,
  type SourceIdentity,
  type Witness,
} from '@strandline/core';
import { pause, unlessAborted } from '@strandline/core/timing';
import { errorFields, hasOutboxTable, outboxServerOf } from '@strandline/delivery';
import { notedSince } from '../../history/late-keys.js';
import { listsOf } from '../../history/notes.js';
import { Ledger } from '../../ledger/ledger.js';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import { environmentOf, unreadable } from './foreign-inbox.js';

/** Events in one question. */
const PAGE = 1_000;
/** A pool may still have connections that a restore of its database has ended. */
const ATTEMPTS = 3;
/** Milliseconds. */
const RETRY_DELAY = 200;
/** The records are kept this long after the last sign of a replay, which is as long as it can be resumed for certain. */
const SUSPENSION = 86_400_000;
const RENEWAL = 60_000;

/** Puts a replay's questions to the inboxes of its handler. Their failures become `REPLAY_FAILED`. */
export class InboxDesk {
  readonly #replay: OpenReplayRequest;
  readonly #access: InboxAccess;
  #request: InboxRequest;
  #timer: NodeJS.Timeout | undefined;
  #renewing: Promise<void> = Promise.resolve();

  constructor(replay: OpenReplayRequest, access: InboxAccess) {
    const { config, request } = replay;
    this.#replay = replay;
    this.#access = access;
    this.#request = { replay: request.name, live: request.isLive ? config.name : null };
  }

  coverage(): Promise<InboxCoverage> {
    return this.#ask(() => this.#access.coverage(this.#request));
  }

  /**
   * Finds out whose records to ask for, and whether an earlier release has owned the pipeline. Only owners since 0.8.0 note late
   * events, which shows that.
   */
  async prepare(): Promise<void> {
    const { config, request } = this.#replay;
    if (config.environment !== undefined) {
      const owner = { pipeline: config.name, environment: await environmentOf(config, request) };
      this.#request = { ...this.#request, owner };
    }
    const lists = config.partitioned === undefined ? listsOf(config) : undefined;
    const state = lists && (await config.history?.store.state(config.name));
    if (lists === undefined || !state) return;
    const hasEarlierRelease = notedSince(await Ledger.read(lists, config.name), state.epoch) !== 0;
    this.#request = { ...this.#request, hasEarlierRelease };
  }

  /** @param identity of the log that the events are read from */
  async lookUp(events: readonly OutboxEvent[], identity: SourceIdentity): Promise<InboxAnswer[]> {
    const outboxServer = hasOutboxTable(identity) ? outboxServerOf(identity) : null;
    const answers: InboxAnswer[] = [];
    for (let from = 0; from < events.length; from += PAGE) {
      const page = events.slice(from, from + PAGE);
      answers.push(...(await this.#ask(() => this.#access.lookUp({ ...this.#request, outboxServer }, page))));
    }
    return answers;
  }

  async losses(witnesses: readonly Witness[]): Promise<readonly Loss[]> {
    return (await this.#ask(async () => this.#access.losses?.({ ...this.#request, witnesses }))) ?? [];
  }

  /** Keeps all records from expiring. Call `end` even if this rejects. */
  async suspendExpiry(): Promise<void> {
    this.#timer = setInterval(() => {
      this.#renewing = this.#renewing.then(() => this.#suspend(Date.now() + SUSPENSION)).catch(this.#warn);
    }, RENEWAL).unref();
    await this.#suspend(Date.now() + SUSPENSION);
  }

  /**
   * Never rejects.
   * @param isResumable the records are still needed, so the suspension is left to lapse
   */
  async end(isResumable: boolean): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#renewing;
    if (!isResumable && !this.#replay.signal.aborted) await this.#suspend(null).catch(this.#warn);
  }

  #suspend(until: number | null): Promise<void> {
    return this.#ask(() => this.#access.suspendExpiry({ ...this.#request, until }));
  }

  async #ask<T>(question: () => Promise<T>): Promise<T> {
    const { config, signal } = this.#replay;
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await unlessAborted(config.origin.orCurrent().run(question), signal);
      } catch (cause) {
        signal.throwIfAborted();
        if (attempt === ATTEMPTS) throw unreadable(cause);
        await pause(RETRY_DELAY, signal);
      }
    }
  }

  readonly #warn = (error: unknown): void => {
    this.#replay.log.warn(
      { err: errorFields(error) },
      "cannot update the replay's hold on the inbox's records",
    );
  };
}
