import type { Scenario } from '../scenario.js';
import type { Row } from './log.js';

/** The longest delay between probes with the simulation's retry policy, in milliseconds. */
const PROBE_EVERY = 60;
/** Calls that each owner may make before its breaker is open and its probes have backed off. */
const CALLS_TO_OPEN = 30;

/** The service that the handlers call: its outages, and the keys that it always refuses. */
export class Destination {
  /** How many outages are in progress. */
  outages = 0;
  /** The outages and throttles of single groups that are in progress. A throttle has the delay that it asks for. */
  readonly ofGroups = new Set<{ readonly group: string; readonly delay?: number }>();
  readonly hanging = new Set<string>();
  /** The groups whose dead letters an operator has asked to discard. */
  readonly removed = new Set<string>();
  readonly poisonKeys: Set<string>;
  /** Keys that have met a permanent error or an operator's decision. In an unattended scenario only these get help. */
  readonly needOperator = new Set<string>();
  /** The calls and keys that the latest outage has refused. */
  refusedCalls = 0;
  readonly refusedKeys = new Set<string>();
  readonly #onlyFirst: boolean;

  constructor({ unattended, burst, grouping }: Scenario) {
    for (const group of grouping?.lasting?.gone ?? []) this.ofGroups.add({ group });
    this.poisonKeys = new Set(unattended?.poisonKeys);
    this.#onlyFirst = burst?.onlyFirst === true;
  }

  readonly isPoison = ({ event, nth }: Row): boolean =>
    this.poisonKeys.has(event.key) && (nth === 0 || !this.#onlyFirst);

  isDown(group: string): boolean {
    return (
      this.outages > 0 || [...this.ofGroups].some((one) => one.group === group && one.delay === undefined)
    );
  }

  /** The delay that a 429 asks of the group if a call starts now, or null. */
  throttleOf(group: string): number | null {
    return [...this.ofGroups].find((one) => one.group === group && one.delay !== undefined)?.delay ?? null;
  }

  /** The rows that fail in a call that starts now, with their errors. */
  refusals(rows: readonly Row[]): Map<Row, Error> {
    const isDown = this.isDown(rows[0]?.group ?? '');
    if (isDown) {
      this.refusedCalls += 1;
      for (const { event } of rows) this.refusedKeys.add(event.key);
    }
    const refused = rows.filter((row) => isDown || this.isPoison(row));
    return new Map(refused.map((row) => [row, new Error(isDown ? 'unreachable' : 'poison')]));
  }

  beginOutage(): void {
    this.outages += 1;
    this.refusedCalls = 0;
    this.refusedKeys.clear();
  }
}

interface Outage {
  readonly lasted: number;
  /** One for each owner, and more if the breaker's threshold was raised. */
  readonly openings: number;
  /** The events that it has parked or halted. */
  readonly givenUp: number;
  readonly calls: number;
}

/** Returns the violation at the end of an outage of all keys, or null. */
export function problemOfOutage({ lasted, openings, givenUp, calls }: Outage): string | null {
  if (givenUp > 0) return `an outage has parked or halted ${String(givenUp)} events`;
  const allowed = Math.ceil(lasted / PROBE_EVERY) + openings * CALLS_TO_OPEN;
  return calls > allowed
    ? `an outage has caused ${String(calls)} calls, and ${String(allowed)} are allowed`
    : null;
}
