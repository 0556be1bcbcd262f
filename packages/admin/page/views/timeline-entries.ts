import type { KeyResponse } from '@strandline/admin';
import { errorText } from '../text/errors.ts';

interface TimelineEntry {
  readonly at: string;
  readonly what: string;
  readonly text: string;
  readonly error: string | null;
  /** For a failure: the event's position, and the range of consecutive attempts that had this error. */
  readonly attempt?: { readonly position: string; readonly first: number; readonly last: number };
}

/** Merges consecutive attempts of one event that failed with the same error. The entry keeps the newest time. */
export function mergeAttempts(entries: readonly TimelineEntry[]): TimelineEntry[] {
  const kept: TimelineEntry[] = [];
  for (const entry of entries) {
    const newer = kept.at(-1);
    const [last, first] = [newer?.attempt, entry.attempt];
    if (last === undefined || first === undefined || last.position !== first.position) kept.push(entry);
    else if (newer?.error !== entry.error || last.first !== first.last + 1) kept.push(entry);
    else {
      const attempt = { ...last, first: first.first };
      const text = newer.text.replace(/^attempts? \d+(?: to \d+)?/, attemptsText(attempt));
      kept[kept.length - 1] = { ...newer, attempt, text };
    }
  }
  return kept;
}

function attemptsText({ first, last }: { readonly first: number; readonly last: number }): string {
  return first === last ? `attempt ${String(last)}` : `attempts ${String(first)} to ${String(last)}`;
}

/** Newest first. */
export function timelineOf({ happenings, letters, held }: KeyResponse): TimelineEntry[] {
  const formatted = happenings.map(({ at, what, attempt, error, by, note, position }): TimelineEntry => {
    const texts = [
      ...(attempt === undefined ? [] : [attemptsText({ first: attempt, last: attempt })]),
      ...(by === undefined ? [] : [`by ${by}`]),
      ...(note === undefined || note === '' ? [] : [`“${note}”`]),
      ...(position === undefined ? [] : [`at ${position.slice(-60)}`]),
    ];
    const formatted = {
      at,
      what,
      text: texts.join(', '),
      error: error === undefined ? null : errorText(error),
    };
    return what === 'failed' && attempt !== undefined && position !== undefined
      ? { ...formatted, attempt: { position, first: attempt, last: attempt } }
      : formatted;
  });
  const stored = runsOf(letters ?? []).map(
    ([{ parkedAt, reason, state, event, error }, ...others]): TimelineEntry => {
      const last = others.at(-1)?.event.id;
      const events =
        last === undefined
          ? `dead letter for event ${event.id}`
          : `${String(others.length + 1)} dead letters for events ${event.id} to ${last}`;
      return {
        at: parkedAt,
        what: state,
        text: `${events}, stored because ${REASONS[reason] ?? reason}`,
        error: error && errorText(error),
      };
    },
  );
  const holds =
    held === null || happenings.some(({ what }) => what === 'held')
      ? []
      : [{ at: held.at, what: 'held', text: `by ${held.by}`, error: null }];
  return [...formatted, ...stored, ...holds].sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
}

type DeadLetter = NonNullable<KeyResponse['letters']>[number];

/** Groups consecutive dead letters with the same state, reason and error. */
function runsOf(letters: readonly DeadLetter[]): [DeadLetter, ...DeadLetter[]][] {
  const groupKey = ({ state, reason, error }: DeadLetter): string => JSON.stringify([state, reason, error]);
  const runs: [DeadLetter, ...DeadLetter[]][] = [];
  for (const letter of letters) {
    const run = runs.at(-1);
    if (run !== undefined && groupKey(run[0]) === groupKey(letter)) run.push(letter);
    else runs.push([letter]);
  }
  return runs;
}

const REASONS: Readonly<Record<string, string>> = {
  failed: 'its handler failed permanently',
  behind: 'an earlier event of the key is parked',
  overflow: 'its key or its group had fallen behind',
  crash: 'its handler crashed the process',
  operator: 'an operator parked or skipped it',
};
