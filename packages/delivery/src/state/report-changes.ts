import { isDeepStrictEqual } from 'node:util';
import type { InstanceReport } from '@strandline/core';

/** Milliseconds over which the rates of a report are averaged. */
export const RATE_WINDOW = 10_000;

/** Bytes of unread log that come and go with the database's other traffic. A lag that stays shows in the trends. */
const PASSING_LAG = 64 * 1_024;

/** The details that change as time passes and the log advances, without any event. */
const CLOCK = ['watermark', 'watermarkAge', 'rates'];

/** The details that change in the normal course of delivery. */
const PROGRESS = [
  ...['settledBefore', 'settled', 'succeeded', 'filtered', 'ignored', 'types', 'unsaved'],
  ...['unsettled', 'storedEvents', 'bytes', 'strands', 'running', 'oldest', 'turns', 'hot', 'deferred'],
];

type Details = Readonly<Record<string, unknown>>;

/** How a report differs from the stored one: not at all for a reader that ages it, only in progress, or otherwise. */
export function changeOf(stored: InstanceReport, next: InstanceReport): 'none' | 'progress' | 'other' {
  const [before, after] = [detailsOf(stored.details), detailsOf(next.details)];
  const isSameWithout = (fields: readonly string[]): boolean =>
    isDeepStrictEqual(comparable(before, fields), comparable(after, fields));
  if (stored.state !== next.state || stored.epoch !== next.epoch || !isSameWithout([...CLOCK, ...PROGRESS]))
    return 'other';
  const [lagBefore, lag] = [lagOf(before), lagOf(after)];
  const isSameLag = lag === lagBefore || (lagBefore === 0 && lag !== null && lag < PASSING_LAG);
  const hasRates = (before['rates'] === null) === (after['rates'] === null);
  return isSameLag && hasRates && isSameWithout(CLOCK) ? 'none' : 'progress';
}

/** The report as of its process's last heartbeat. */
export function aged({ unchangedFor = 0, ...report }: InstanceReport): InstanceReport {
  if (unchangedFor === 0) return report;
  const details = detailsOf(report.details);
  const { watermarkAge, rates } = details;
  const share = Math.max(0, 1 - unchangedFor / RATE_WINDOW);
  const faded = Object.entries(detailsOf(rates)).map(([name, rate]) => [
    name,
    Math.round(Number(rate) * share * 10) / 10,
  ]);
  return {
    ...report,
    reportedAt: new Date(Date.parse(report.reportedAt) + unchangedFor).toISOString(),
    details: {
      ...details,
      ...(typeof watermarkAge === 'number' && { watermarkAge: watermarkAge + unchangedFor / 1_000 }),
      ...(faded.length > 0 && { rates: Object.fromEntries(faded) as Details }),
    },
  };
}

function comparable(details: Details, omitted: readonly string[]): Details {
  const kept = Object.entries(details).filter(([field]) => !omitted.includes(field));
  return { ...Object.fromEntries(kept), source: { ...detailsOf(details['source']), lagBytes: null } };
}

function lagOf(details: Details): number | null {
  const { lagBytes } = detailsOf(details['source']);
  return typeof lagBytes === 'number' ? lagBytes : null;
}

function detailsOf(value: unknown): Details {
  return typeof value === 'object' && value !== null ? (value as Details) : {};
}
