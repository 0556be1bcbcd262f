import { inboxAccessOf, type InboxCoverage, type OutboxEvent, type Position } from '@strandline/core';
import { errorFields, openHandlers } from '@strandline/delivery';
import type { LiveHold } from '../holds/live-hold.js';
import type { OpenReplayRequest, Sieve } from '../reading/open-replay.js';
import type { InboxCounts } from '../report/replay.js';
import { Tally } from '../report/tally.js';
import type { ReplayRequest } from '../request/options.js';
import type { IncompleteKey } from '../request/plan.js';
import { storedMode } from '../request/range.js';
import type { OpenWork } from '../work/open-work.js';
import { doubtError, InboxCheck } from './inbox-check.js';
import { InboxDesk } from './inbox-desk.js';
import { Standings } from './standings.js';

/**
 * A replay whose handler is an inbox with lasting records, or a route with one. It applies only what the inbox lacks:
 *
 * 1. It suspends the expiry of the records.
 * 2. With its keys held, it reads their events once, and refuses the range or single keys (`InboxCheck`).
 * 3. It reads them again, and delivers the missing ones. The inbox records them as the live pipeline would.
 *
 * Step 3 asks the inbox again, because the missing events may not fit in memory, and because a process of 0.7.0 deletes records in
 * spite of step 1.
 */
export class InboxReplay {
  readonly coverage: InboxCoverage;
  readonly #desk: InboxDesk;
  /** By key, the reason. */
  readonly #refused = new Map<string, string>();
  #recorded = 0;
  #owed = 0;

  /** Null for a rebuild, for a run that 0.7.0 has begun, and for any other handler. */
  static async of(replay: OpenReplayRequest): Promise<InboxReplay | null> {
    const { config, request, log, signal } = replay;
    const access = inboxAccessOf(request.userHandler ?? config.code.current?.handle);
    if (access === null || storedMode(request) !== 'replay') return null;
    // Only a thread knows what its module exports.
    if (config.threads !== undefined) await openHandlers(config, log, signal);
    const desk = new InboxDesk(replay, access);
    const coverage = await desk.coverage();
    if (coverage === 'none') return null;
    await desk.prepare();
    return new InboxReplay(desk, coverage);
  }

  private constructor(desk: InboxDesk, coverage: InboxCoverage) {
    this.#desk = desk;
    this.coverage = coverage;
  }

  get counts(): InboxCounts {
    return { recorded: this.#recorded, leftToPipeline: this.#owed, refusedKeys: this.#refused.size };
  }

  get refusedKeys(): IncompleteKey[] {
    return Array.from(this.#refused, ([key, reason]) => ({ key, reason }));
  }

  /** Call `end` even if this rejects. */
  suspendExpiry(): Promise<void> {
    return this.#desk.suspendExpiry();
  }

  /** See `InboxDesk.end`. */
  end(isResumable: boolean): Promise<void> {
    return this.#desk.end(isResumable);
  }

  /**
   * Checks a range, and the later events of the keys that it lacks. Throws `REPLAY_REFUSED`.
   *
   * @param after the start of the range. A resumed replay must also find the keys that it has refused before its saved offset.
   */
  async checkRange(
    replay: OpenReplayRequest & { readonly openWork: OpenWork },
    after: Position,
    hold: LiveHold | null,
  ): Promise<void> {
    const { request, signal } = replay;
    const { key } = request.filter;
    const read = async (position: Position, to: ReplayRequest['to'], sieve: Sieve): Promise<Position> => {
      const dry = { ...request, dryRun: true, from: { position }, to, filter: { key } };
      const work = (await replay.openWork({ ...replay, request: dry, sieve })).work(new Tally());
      await work.run();
      signal.throwIfAborted();
      return work.position;
    };
    await this.#check(replay, hold, async (check) => {
      const keys = key === undefined ? undefined : [key];
      const end = await read(after, request.to, this.#showing(check, keys, request.filter.type));
      if (request.to !== 'now' && check.isOpen) await read(end, 'now', this.#showing(check, keys, null));
    });
  }

  /** Whether the inbox lacks an event since this time, of a key that this replay has not refused. True if that cannot be read. */
  async lacksAny(
    replay: OpenReplayRequest & { readonly openWork: OpenWork },
    time: number,
  ): Promise<boolean> {
    let missing = 0;
    const sieve: Sieve = (opened, reader) => {
      const standings = new Standings(this.#desk, opened, reader, undefined);
      return async (events) => {
        for (const [{ key }, { state }] of await standings.of(missing > 0 ? [] : events))
          if ((state === 'missing' || state === 'in doubt') && !this.#refused.has(key)) missing += 1;
        return [];
      };
    };
    const range = { from: { time: new Date(time).toISOString() }, to: 'now', fromTable: false } as const;
    const request = { ...replay.request, ...range, dryRun: true, allowIncomplete: false, filter: {} };
    try {
      await (await replay.openWork({ ...replay, request, sieve })).work(new Tally()).run();
    } catch (error) {
      replay.log.warn({ err: errorFields(error) }, 'cannot check whether the inbox lacks other events');
      return true;
    }
    return missing > 0 || replay.signal.aborted;
  }

  /**
   * Checks a group of keys, and returns those that are refused, each with the reason.
   * @param read reads their events up to the end of the log
   */
  checkKeys(
    replay: OpenReplayRequest,
    keys: readonly string[],
    hold: LiveHold | null,
    read: (sieve: Sieve) => Promise<unknown>,
  ): Promise<ReadonlyMap<string, string>> {
    return this.#check(replay, hold, (check) => read(this.#showing(check, keys, undefined)));
  }

  /**
   * Lets through the events that the replay delivers.
   * @param keys undefined for all
   */
  sieve(tally: Tally, keys: readonly string[] | undefined): Sieve {
    return (replay, reader) => {
      const standings = new Standings(this.#desk, replay, reader, keys);
      return async (events) => {
        const wanted: OutboxEvent[] = [];
        let unwanted = 0;
        for (const [event, standing] of await standings.of(
          events.filter(({ key }) => !this.#refused.has(key)),
        )) {
          if (standing.state === 'in doubt')
            throw doubtError(
              'REPLAY_INCOMPLETE',
              replay,
              standing,
              'That began during the replay, which has stopped before those events.',
            );
          if (standing.state === 'recorded') this.#recorded += 1;
          else if (standing.state === 'owed') this.#owed += 1;
          else if (standing.state === 'unwanted') unwanted += 1;
          else wanted.push(event);
        }
        // The reader counts all that is left out as filtered.
        tally.skipped -= events.length - wanted.length - unwanted;
        return wanted;
      };
    };
  }

  /** A live handler that is still running could record a later event, and one that has ended must not look pending. */
  async #check(
    replay: OpenReplayRequest,
    hold: LiveHold | null,
    read: (check: InboxCheck) => Promise<unknown>,
  ): Promise<ReadonlyMap<string, string>> {
    await hold?.quiet();
    await hold?.liveProgressSaved();
    replay.signal.throwIfAborted();
    const check = new InboxCheck(replay);
    await read(check);
    // The check can take minutes, in which an operator may have released the keys.
    await hold?.confirm();
    for (const [key, reason] of check.refused) this.#refused.set(key, reason);
    return check.refused;
  }

  /**
   * A sieve that shows the events to the check, and lets none through.
   * @param type the type that the request selects; undefined for all, and null for none
   */
  #showing(check: InboxCheck, keys: readonly string[] | undefined, type: string | null | undefined): Sieve {
    return (replay, reader) => {
      const standings = new Standings(this.#desk, replay, reader, keys);
      return async (events) => {
        const shown = type === null ? events.filter((event) => check.follows(event)) : events;
        for (const [event, standing] of await standings.of(shown))
          check.see(event, standing, type !== null && (type ?? event.type) === event.type);
        return [];
      };
    };
  }
}
