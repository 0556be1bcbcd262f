import { createHash } from 'node:crypto';
import type { DeadLetter, DeadLetterStoreClient, ResolveCheck } from '@strandline/core';
import type { GroupsConfig } from '../../config/groups.js';
import { isSameKey } from '../../support/short-key.js';
import { sum } from '../../support/sums.js';
import { noteAction } from '../action-notes.js';
import type { OperationsContext } from '../context.js';
import {
  planChanged,
  PLANNED_KEYS,
  refusal,
  summaryOf,
  type DeadLetterPlan,
  type DeadLetterReport,
  type DeadLetterRequest,
} from './plan.js';
import { headsOf, Selector, type Horizon, type Selection } from './selection.js';
import { stopDelivery, type Stop } from './stop-delivery.js';

/** How often the table is read when it changes between the reading and the action. */
const ATTEMPTS = 3;

interface Applied {
  readonly letters: number;
  readonly released: readonly string[];
  readonly skipped?: DeadLetter;
}

/**
 * Plans and carries out the actions on dead letters. A plan needs no stored state: it has the request, the highest id that the
 * request selected, and a digest of the selection. To carry it out,
 *
 * 1. the request selects again, up to that id, so that an event which was stored later is left out;
 * 2. the digest must be the same, or someone else has acted meanwhile;
 * 3. for a skip or discard, the owner stops delivering the keys, since it may have their dead letters in memory;
 * 4. the store changes the dead letters by their ids, in a transaction that checks their states once more.
 *
 * A request without a plan takes the same steps. Nobody has seen its plan, so events that are delivered during step 3 are left
 * out of the result, and do not make it refuse.
 */
export class PlannedActions {
  readonly #context: OperationsContext;
  readonly #client: DeadLetterStoreClient;
  readonly #groups: GroupsConfig | undefined;

  constructor(context: OperationsContext, client: DeadLetterStoreClient, groups: GroupsConfig | undefined) {
    this.#context = context;
    this.#client = client;
    this.#groups = groups;
  }

  async plan(request: DeadLetterRequest): Promise<DeadLetterPlan> {
    const at = Date.now();
    return planOf(request, at, await this.#select(request, { at, through: null }));
  }

  /** Throws `PLAN_CHANGED`. */
  async carryOut(request: DeadLetterRequest, shown: DeadLetterPlan | null): Promise<DeadLetterReport> {
    const at = shown === null ? Date.now() : Date.parse(shown.plannedAt);
    let expected = shown;
    for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
      const horizon = { at, through: expected && BigInt(expected.through) };
      const selections = await this.#select(request, horizon);
      const plan = planOf(request, at, selections);
      if (shown !== null && !isSamePlan(plan, shown)) break;
      if (expected !== null && plan.first?.letter !== expected.first?.letter) break;
      expected = plan;
      const report = await this.#act(plan, selections, horizon, shown !== null);
      if (report !== null) return report;
    }
    throw planChanged(request.action);
  }

  async #select(request: DeadLetterRequest, horizon: Horizon): Promise<Selection[]> {
    const selections: Selection[] = [];
    for (const name of await this.#context.runner.storedNames())
      selections.push(await new Selector(this.#client, name, this.#groups, horizon).select(request));
    return selections.filter(({ letters }) => letters.length > 0);
  }

  /** Null if the table has changed since the selections were read. Nothing was done then. */
  async #act(
    plan: DeadLetterPlan,
    selections: readonly Selection[],
    horizon: Horizon,
    isShown: boolean,
  ): Promise<DeadLetterReport | null> {
    const { action } = plan.request;
    const givenUp = action === 'retry' ? [] : selections;
    const stop = await stopDelivery(this.#context, {
      all: givenUp.flatMap(({ letters }) => [...headsOf(letters).keys()]),
      released: givenUp.flatMap(({ released }) => [...released.keys()]),
      stillReleased: async () => {
        const keys = new Set<string>();
        for (const { name, letters } of givenUp)
          for (const [key] of await new Selector(this.#client, name, this.#groups, horizon).released(letters))
            keys.add(key);
        return keys;
      },
    });
    try {
      const results: Applied[] = [];
      // Each partition of a log has a transaction of its own. If a later one refuses, the report counts the others.
      for (const selection of selections) {
        const check = checkOf(selection, action === 'retry' ? null : stop, isShown);
        const at = Date.now();
        const applied = await this.#apply(plan.request, selection, check, isShown);
        if (applied === null && results.length === 0) return null;
        if (applied === null) continue;
        results.push(applied);
        await noteAction(this.#context, selection.name, concerned(action, selection), { at, action });
      }
      return {
        plan,
        events: sum(results.map(({ letters }) => letters)),
        released: results.flatMap(({ released }) => released),
        skipped: results[0]?.skipped ?? null,
        unconfirmed: stop.unconfirmed(),
      };
    } finally {
      await stop.end();
    }
  }

  async #apply(
    { action, key, ...filter }: DeadLetterRequest,
    { name, letters }: Selection,
    check: ResolveCheck,
    isShown: boolean,
  ): Promise<Applied | null> {
    const client = this.#client;
    const ids = letters.map(({ id }) => id);
    if (action === 'skip') {
      const skipped = await client.skipHead(name, key ?? '', ids[0], check);
      return skipped && { letters: 1, released: [key ?? ''], skipped };
    }
    if (client.resolve !== undefined) {
      const verdict = { holds: true };
      const resolved = await client.resolve(name, ids, action, (found) => (verdict.holds = check(found)));
      return verdict.holds ? resolved : null;
    }
    // These two calls take whatever the table has by then, which is right only for a plan that nobody has seen.
    const { keys, group, state, olderThan, ...texts } = filter;
    const canFilter = !isShown && (keys ?? group ?? olderThan) === undefined;
    if (canFilter && action === 'retry') {
      const all = { ...texts, state: state ?? 'waiting', ...(key !== undefined && { key }) };
      return { letters: ids.length, released: await client.retry(name, all) };
    }
    if (canFilter && key !== undefined && Object.keys(filter).length === 0)
      return { letters: await client.discard(name, key), released: [key] };
    throw refusal(
      'This dead-letter store cannot change single dead letters, so it cannot keep to a plan.',
      'Implement resolve in its client, or act on one whole key without a plan, as --yes does.',
    );
  }
}

/** The ids of the events whose stories get the action. Those behind a retried one have only waited. */
function concerned(action: DeadLetterRequest['action'], { letters }: Selection): string[] {
  const retried = (): Selection['letters'] => [
    ...headsOf(letters).values(),
    ...letters.filter(({ state }) => state === 'skipped'),
  ];
  return (action === 'retry' ? retried() : letters).map(({ eventId }) => eventId);
}

/** @param stop null for a retry, which cannot collide with a delivery */
function checkOf({ letters }: Selection, stop: Stop | null, isShown: boolean): ResolveCheck {
  const states = new Map(letters.map(({ id, state }) => [id, state]));
  return (found) =>
    (!isShown || found.letters.length === states.size) &&
    found.letters.every(({ id, state }) => states.get(id) === state) &&
    (stop === null || found.released.every((key) => stop.covers(key)));
}

function planOf(request: DeadLetterRequest, at: number, selections: readonly Selection[]): DeadLetterPlan {
  const byKey = new Map<string, { key: string; waiting: number; skipped: number }>();
  const hash = createHash('sha256').update(request.action);
  let through = 0n;
  for (const { name, letters, released } of selections) {
    hash.update(JSON.stringify(name));
    for (const { id, state, key, eventId } of letters) {
      const counts = byKey.get(key) ?? { key, waiting: 0, skipped: 0 };
      byKey.set(key, counts);
      counts[state === 'waiting' ? 'waiting' : 'skipped'] += 1;
      if (BigInt(id) > through) through = BigInt(id);
      // A scheduled retry is nobody's decision. While it only fails again, the plan holds.
      hash.update(
        JSON.stringify([id, state, eventId, state === 'waiting' && released.get(key) === 'at once']),
      );
    }
  }
  const keys = [...byKey.values()];
  const skipped = sum(keys.map((one) => one.skipped));
  const events = sum(keys.map((one) => one.waiting)) + skipped;
  const counts = { request, keyCount: keys.length, events, skipped };
  const first = request.action === 'skip' ? selections[0]?.letters[0] : undefined;
  return {
    ...counts,
    summary: summaryOf(counts),
    keys: keys.slice(0, PLANNED_KEYS),
    outOfOrder: request.action === 'retry' && skipped > 0,
    first: first === undefined ? null : { letter: first.id, id: first.eventId, type: first.type },
    plannedAt: new Date(at).toISOString(),
    through: String(through),
    digest: hash.digest('hex').slice(0, 32),
  };
}

/** The keys and counts are compared too. Whoever has edited them expects another action than the digest stands for. */
function isSamePlan(plan: DeadLetterPlan, shown: DeadLetterPlan): boolean {
  return (
    plan.digest === shown.digest &&
    plan.events === shown.events &&
    plan.keys.length === shown.keys.length &&
    plan.keys.every(({ key, waiting, skipped }, index) => {
      const other = shown.keys[index];
      return other?.waiting === waiting && other.skipped === skipped && isSameKey(other.key, key);
    })
  );
}
