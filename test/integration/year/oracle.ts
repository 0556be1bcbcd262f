/**
 * Judges one environment by what the team did there, and by the table that its handler writes. It imports nothing.
 *
 * After each step it requires:
 *
 * - Every event since the set-up takes effect once, in order for its key.
 * - No event of another environment does, and no row from before the set-up, unless a rebuild asks for it.
 * - The environment stops only if the step has touched it.
 * - Each pipeline resumes within three remedies. A statement, a changed variable and bringing the SQL store along count as one each.
 * - Only a preview or a copy gives up events, and only by a command that said so.
 *
 * Time is counted in serials. The application gives each event the next one, in all environments together, and commits the
 * events of an environment one at a time. So "up to 41" means the events that were written before some moment.
 */

export interface Written {
  readonly serial: number;
  readonly key: string;
}

/** A row that the handler has written through the inbox. */
export interface Effect extends Written {
  readonly pipeline: string;
}

/** The application writes while a pipeline is set up. Those events may fall on either side of its starting line. */
export interface SetUp {
  /** No event up to here may take effect. */
  readonly skipsUpTo: number;
  /** Every later event must. */
  readonly owesAfter: number;
}

/** A command, a statement or another action that the operator took because a message said so. */
export interface Remedy {
  readonly action: string;
  /** The only pipeline that it concerns, if it names one. */
  readonly pipeline: string | null;
  /** The last serial when the message was asked for, and when the action had ended. */
  readonly from: number;
  readonly upTo: number;
  /** What the message announced. The number is null if it gave none. */
  readonly givesUp: { readonly events: number | null } | null;
}

/** The time from the first failure until the environment delivers again. */
export interface Incident {
  /** Whether the team had done something to the environment's database, servers or variables. */
  readonly touched: boolean;
  readonly remedies: Remedy[];
}

/** An environment since its database was created, recreated or filled from another one. A move does not end that. */
export interface Life {
  readonly isPreviewOrCopy: boolean;
  /** The outbox rows that came with a copy. */
  readonly inherited: readonly Written[];
  readonly written: Written[];
  readonly setUps: Map<string, SetUp>;
  readonly incidents: Incident[];
  /** A rebuild was asked to apply every row of the outbox: of one key, or of all. */
  readonly rebuilds: { readonly pipeline: string; readonly key: string | null }[];
}

export type Rule =
  | 'every event takes effect once, in order'
  | 'no foreign or earlier event takes effect'
  | 'an untouched environment never stops'
  | 'delivery resumes within three commands'
  | 'only a preview or a copy gives up events, and says so';

export interface Violation {
  readonly rule: Rule;
  readonly detail: string;
}

export interface Verdict {
  readonly violations: Violation[];
  /** The events that must still take effect, and can do so in order. */
  readonly waiting: Effect[];
}

const MOST_COMMANDS = 3;

/** The commands that discard events, according to the manual. */
const DISCARDS = /setup .*--reset|offsets (?:reset|set|remove)|dead-letters (?:skip|discard)|destroy/;

/** @param effects in the order in which they were committed, without those that came with a copy */
export function judge(life: Life, effects: readonly Effect[]): Verdict {
  const verdict: Verdict = { violations: judgeIncidents(life), waiting: [] };
  const pipelines = new Set([...life.setUps.keys(), ...effects.map(({ pipeline }) => pipeline)]);
  for (const pipeline of pipelines) {
    const own = effects.filter((effect) => effect.pipeline === pipeline);
    const keys = new Set([...life.inherited, ...life.written, ...own].map(({ key }) => key));
    const givenUp = [...keys].flatMap((key) =>
      judgeKey(life, { pipeline, key, applied: serialsOf(own, key) }, verdict),
    );
    verdict.violations.push(...judgeGivingUp(life, pipeline, givenUp));
  }
  return verdict;
}

/** Needs no database, so the operator can be stopped as soon as it has done too much. */
export function judgeIncidents({ incidents }: Life): Violation[] {
  return incidents.flatMap(({ touched, remedies }): Violation[] => {
    if (!touched) return [{ rule: 'an untouched environment never stops', detail: 'it needed the operator' }];
    return remedies
      .map(({ pipeline }) => remedies.filter((remedy) => concerns(remedy, pipeline)))
      .filter((taken) => taken.length > MOST_COMMANDS)
      .slice(0, 1)
      .map((taken) => ({
        rule: 'delivery resumes within three commands',
        detail: taken.map(({ action }) => action).join('; '),
      }));
  });
}

interface KeyEffects {
  readonly pipeline: string;
  readonly key: string;
  readonly applied: readonly number[];
}

/** Returns the events of the key that a command has discarded. */
function judgeKey(life: Life, { pipeline, key, applied }: KeyEffects, verdict: Verdict): number[] {
  const isRebuilt = life.rebuilds.some((each) => each.pipeline === pipeline && (each.key ?? key) === key);
  const rows = serialsOf(isRebuilt ? [...life.inherited, ...life.written] : life.written, key);
  const { skipsUpTo, owesAfter } = isRebuilt
    ? { skipsUpTo: 0, owesAfter: 0 }
    : (life.setUps.get(pipeline) ?? { skipsUpTo: 0, owesAfter: Infinity });
  const report = (rule: Rule, what: string, serials: readonly number[]): void => {
    if (serials.length > 0)
      verdict.violations.push({ rule, detail: `${pipeline}, key ${key}: ${what}: ${listed(serials)}` });
  };

  const [isRow, isApplied] = [new Set(rows), new Set(applied)];
  const foreign = applied.filter((serial) => !isRow.has(serial));
  const early = applied.filter((serial) => isRow.has(serial) && serial <= skipsUpTo);
  report('no foreign or earlier event takes effect', 'events of another environment', foreign);
  report('no foreign or earlier event takes effect', 'rows from before the set-up', early);
  const disordered = applied.filter((serial, index) => serial <= (applied[index - 1] ?? 0));
  report('every event takes effect once, in order', 'repeated or late', disordered);

  const missing = rows.filter((serial) => !isApplied.has(serial));
  const discardedUpTo = isRebuilt ? 0 : Math.max(0, ...discardsOf(life, pipeline).map(({ upTo }) => upTo));
  const begunAt = Math.min(owesAfter, applied.find((serial) => isRow.has(serial)) ?? Infinity);
  const owed = missing.filter((serial) => serial > discardedUpTo && serial > begunAt);
  const last = applied.at(-1) ?? 0;
  report(
    'every event takes effect once, in order',
    'skipped',
    owed.filter((serial) => serial < last),
  );
  verdict.waiting.push(
    ...owed.filter((serial) => serial > last).map((serial) => ({ pipeline, key, serial })),
  );
  return missing.filter((serial) => serial > skipsUpTo && serial <= discardedUpTo);
}

/** Each event counts against the first command after it. */
function judgeGivingUp(life: Life, pipeline: string, serials: readonly number[]): Violation[] {
  return discardsOf(life, pipeline).flatMap(({ action, givesUp, from, upTo }, index, all): Violation[] => {
    const lost = serials.filter((serial) => serial <= upTo && serial > (all[index - 1]?.upTo ?? 0));
    const violation = (why: string): Violation[] => [
      {
        rule: 'only a preview or a copy gives up events, and says so',
        detail: `${pipeline}: ${action} gave up ${listed(lost.toSorted((a, b) => a - b))} ${why}`,
      },
    ];
    if (lost.length === 0) return [];
    if (!life.isPreviewOrCopy) return violation('outside a preview or a copy');
    if (givesUp === null) return violation('without saying so');
    // The message could not count the events that were written after it.
    const countable = lost.filter((serial) => serial <= from).length;
    return countable > (givesUp.events ?? Infinity) ? violation(`and said ${String(givesUp.events)}`) : [];
  });
}

function discardsOf({ incidents }: Life, pipeline: string): Remedy[] {
  return incidents
    .flatMap(({ remedies }) => remedies)
    .filter((remedy) => concerns(remedy, pipeline))
    .filter(({ action, givesUp }) => givesUp !== null || DISCARDS.test(action));
}

function concerns(remedy: Remedy, pipeline: string | null): boolean {
  return remedy.pipeline === null || remedy.pipeline === pipeline;
}

function serialsOf(events: readonly Written[], key: string): number[] {
  return events.filter((event) => event.key === key).map(({ serial }) => serial);
}

function listed(serials: readonly number[]): string {
  const rest = serials.length - 6;
  return serials.slice(0, 6).join(', ') + (rest > 0 ? ` and ${String(rest)} more` : '');
}
