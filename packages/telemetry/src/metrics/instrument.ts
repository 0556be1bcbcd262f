import type { MetricsSnapshot } from './snapshots.js';

/** One value of a metric. Labels other than `pipeline` and `group` come from closed sets, and are never keys, ids or positions. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A metric that is computed from a snapshot of each pipeline at scrape time. */
export interface Instrument {
  readonly name: string;
  /** A counter never falls within a process. */
  readonly kind: 'counter' | 'gauge';
  /** A UCUM unit, as OpenTelemetry requires. */
  readonly unit: string;
  readonly help: string;
  /** Labels in addition to `pipeline`. */
  readonly labels: readonly string[];
  /** Returns no sample for an unknown value. */
  readonly read: (snapshot: MetricsSnapshot) => readonly Sample[];
}

export function one(value: number | null | undefined): readonly Sample[] {
  return value === null || value === undefined ? [] : [{ labels: {}, value }];
}

export function flag(value: boolean): readonly Sample[] {
  return one(value ? 1 : 0);
}

/** One sample for each entry of a record, labelled with the entry's name. */
export function each(label: string, values: Readonly<Record<string, number>>): readonly Sample[] {
  return Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));
}

export function isOwner({ status }: MetricsSnapshot): boolean {
  return status.owned;
}

/** Reads a metric about the log or its events, which only the owner reports. */
export function owned(read: (snapshot: MetricsSnapshot) => number | null | undefined): Instrument['read'] {
  return (snapshot) => (isOwner(snapshot) ? one(read(snapshot)) : []);
}
