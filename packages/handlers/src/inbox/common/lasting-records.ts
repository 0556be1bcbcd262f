import {
  callRecordOf,
  inboxAccessOf,
  mayHaveExpired,
  SNAPSHOT_PREFIX,
  type HandlerContext,
  type InboxAccess,
  type InboxAnswer,
  type InboxCoverage,
  type InboxOwner,
  type InboxRequest,
  type Loss,
  type OutboxEvent,
  type Witness,
} from '@strandline/core';
import { isCalledByUser } from '@strandline/core/mistakes';
import type { Database } from './database.js';
import { digestsOf } from './digests.js';
import { errorKind } from './driver-errors.js';
import { InboxHiddenError } from './errors.js';
import { Expiry } from './expiry.js';
import type { HeldClaims } from './held-claims.js';
import type { ValidOptions } from './options.js';
import { statesOf, withOrigins } from './origins.js';
import { WitnessCheck } from './witness-check.js';

/** The name of the records, and what the replay knows of their past. */
type Subject = { readonly inbox: string } & Pick<InboxRequest, 'hasEarlierRelease' | 'owner'>;

const NEVER_APPLIED: InboxAnswer = { state: 'missing', expiredUntil: null, knowsId: false };

/** What a replay needs to know of the records that outlast it: those of the live pipeline, and those of an inbox with a `name`. */
export class LastingRecords implements InboxAccess {
  /** Null without `detectFailover`. */
  readonly witnesses: WitnessCheck | null;
  #routes: InboxAccess | undefined;
  readonly #database: Database<unknown>;
  readonly #options: ValidOptions;
  readonly #claims: HeldClaims;
  /** That of the effect, which tells the events that a `routeEffect` ignores. */
  readonly #effect: InboxAccess | null;
  /** The last run for which `refuseHidden` has prepared the table. */
  #preparedRun: string | undefined;

  constructor(
    database: Database<unknown>,
    options: ValidOptions,
    effect: object | undefined,
    claims: HeldClaims,
  ) {
    this.witnesses = options.detectFailover
      ? new WitnessCheck(database, options.keep, () => this.#routes)
      : null;
    this.#claims = claims;
    this.#database = database;
    this.#options = options;
    this.#effect = inboxAccessOf(effect);
  }

  coverage(request: InboxRequest): Promise<InboxCoverage> {
    return Promise.resolve(this.#subjectOf(request) === null ? 'none' : 'all');
  }

  async lookUp(
    request: InboxRequest & { readonly outboxServer: string | null },
    events: readonly OutboxEvent[],
  ): Promise<readonly InboxAnswer[]> {
    const subject = this.#subjectOf(request);
    const routed = (await this.#effect?.lookUp(request, events)) ?? [];
    if (subject === null) return events.map((_, index) => routed[index] ?? { state: 'elsewhere' });
    const answers = await this.#read(subject, events, request.outboxServer);
    return answers.map((answer, index) => (routed[index]?.state === 'ignored' ? routed[index] : answer));
  }

  async suspendExpiry(request: InboxRequest & { readonly until: number | null }): Promise<void> {
    const subject = this.#subjectOf(request);
    if (subject === null) return;
    if (request.until !== null) await this.#prepare(subject);
    await this.#withExpiry(await this.#stored(subject), (expiry) =>
      expiry.suspend(request.replay, request.until),
    );
  }

  async losses(request: InboxRequest & { readonly witnesses: readonly Witness[] }): Promise<Loss[]> {
    const subject = this.#subjectOf(request);
    if (subject === null || this.witnesses === null) return [];
    await (await this.#database.table()).prepare(this.#options.create);
    const { inbox } = await this.#stored(subject, true);
    const loss = await this.witnesses.loss(inbox, request.witnesses);
    return loss === null ? [] : [loss];
  }

  async ids(name: string): Promise<readonly string[]> {
    return (await this.witnesses?.ids(name)) ?? [];
  }

  routedBy(routes: InboxAccess): void {
    this.#routes = routes;
  }

  async refusal({ pipeline, environment }: InboxOwner): Promise<{ problem: string; remedy: string } | null> {
    const error = await this.#claims.refusal(pipeline, environment);
    return error && { problem: error.message.replace(` ${error.remedy}`, ''), remedy: error.remedy };
  }

  /** The events that a `routeEffect` ignores. A replay leaves them out, so it would not bring their records back. */
  async ignoredOf(events: readonly OutboxEvent[]): Promise<ReadonlySet<OutboxEvent>> {
    const answers = await this.#effect?.lookUp({ replay: '', live: null, outboxServer: null }, events);
    return new Set(events.filter((_, index) => answers?.[index]?.state === 'ignored'));
  }

  /** Whether the call belongs to a replay that uses these records. */
  isUsedBy(ctx: HandlerContext): boolean {
    const run = ctx.replayRun ?? null;
    if (run === null || run.isRebuild === true) return false;
    return this.#options.name !== null || callRecordOf(ctx)?.usesLiveRecords === true;
  }

  /**
   * Refuses a replay that could not ask this inbox, because the user's function stands between them. Only the replay sees all events of
   * a key, so for the live handler that is final. Another handler has no order to keep, and may go on while no record has expired.
   *
   * @throws `INBOX_HIDDEN`
   */
  async refuseHidden(events: readonly OutboxEvent[], ctx: HandlerContext): Promise<void> {
    const call = callRecordOf(ctx);
    if (call === undefined || !(await isCalledByUser(ctx))) return;
    const { name } = this.#options;
    if (name !== null && call.usesLiveRecords !== true) {
      const { eventsOf: pipeline = ctx.pipeline, environment = null } = call;
      const subject = { inbox: name, owner: { pipeline, environment } };
      if (this.#preparedRun !== ctx.replayRun?.id) await this.#prepare(subject);
      this.#preparedRun = ctx.replayRun?.id;
      const answers = await this.#read(subject, events, call.outboxServer ?? null);
      const isInDoubt = (event: OutboxEvent, index: number): boolean =>
        mayHaveExpired(event, answers[index] ?? NEVER_APPLIED, event.position.startsWith(SNAPSHOT_PREFIX));
      if (!events.some(isInDoubt)) return;
    }
    call.replayNotes?.metHiddenInbox();
    throw new InboxHiddenError();
  }

  #subjectOf({ live, hasEarlierRelease = false, owner }: InboxRequest): Subject | null {
    const inbox = this.#options.name ?? live;
    return inbox === null ? null : { inbox, hasEarlierRelease, owner };
  }

  /** Gives the subject the name that its environment's records have in the table. */
  async #stored(subject: Subject, claims = false): Promise<Subject> {
    const { inbox, owner } = subject;
    if (!owner?.environment) return subject;
    return { ...subject, inbox: await this.#claims.nameIn(owner.pipeline, owner.environment, inbox, claims) };
  }

  async #prepare(subject: Subject): Promise<void> {
    await (await this.#database.table()).prepare(this.#options.create);
    await this.#withExpiry(await this.#stored(subject, true), (expiry) => expiry.addSentinel());
  }

  async #read(given: Subject, events: readonly OutboxEvent[], server: string | null): Promise<InboxAnswer[]> {
    const subject = await this.#stored(given);
    const { dialect, name } = await this.#database.table();
    const digests = withOrigins(events, digestsOf(events), server);
    const ids = digests.map(({ id }) => id);
    try {
      const related = await this.#database.within((sql) => dialect.related(sql, name, subject.inbox, ids));
      const states = statesOf(events, digests, related, this.#options.keep);
      const expiredUntil = states.every((state) => state === 'recorded')
        ? null
        : await this.#withExpiry(subject, (expiry) => expiry.expiredUntil());
      return states.map((state) =>
        state === 'recorded' ? { state } : { state: 'missing', expiredUntil, knowsId: state === 'same id' },
      );
    } catch (error) {
      // The backup may be older than the inbox's first event.
      if (errorKind(error) === 'table-missing') return events.map(() => NEVER_APPLIED);
      throw error;
    }
  }

  async #withExpiry<T>(subject: Subject, work: (expiry: Expiry) => Promise<T>): Promise<T> {
    const { dialect, name } = await this.#database.table();
    const { keep } = this.#options;
    return work(
      new Expiry(dialect, (text) => this.#database.within((sql) => sql(text)), name, { ...subject, keep }),
    );
  }
}
