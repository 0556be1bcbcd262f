import type { Controls, HeldKey } from '@strandline/core';
import { z } from 'zod';
import { halfRebuiltOf, type HalfRebuilt } from './half-rebuilt.js';

/**
 * A replay through the live handler keeps live events waiting with an entry among the held keys: `replay:<name>` for all
 * keys, and `replay:<name>:<key>` for one. So it is stored, listed and released like any hold, and is independent of an
 * operator's hold of the same key.
 */
export interface ReplayHold {
  readonly entry: HeldKey;
  readonly replay: string;
  /** Undefined for all keys. */
  readonly key: string | undefined;
}

const ENTRY = /^replay:([a-z0-9_-]+)(?::(.*))?$/s;
/** Distinguishes such an entry from an operator's hold of a business key with the same form. */
export const REPLAY_PROCESS = 'replay process ';

/** The `by` of a hold whose replay has ended unfinished. */
export const ENDED_REPLAY = 'replay process (ended)';

/** Takes the entry from its process, which makes that stop. The entry still names it, because its handler calls go on for a while. */
export function takenFromProcess(entry: HeldKey): HeldKey {
  return entry.by.startsWith(ENDED_REPLAY) ? entry : { ...entry, by: ENDED_REPLAY + entry.by };
}

/** The `by` of the process that may still be handling the entry's keys. */
export function lastProcessOf({ by }: HeldKey): string {
  return by.replace(ENDED_REPLAY, '');
}

/** The suffix of the pipeline's name under which rebuilds through a named handler keep their holds. */
export const NAMED_HANDLERS = '#replay';

export function entryKey(replay: string, key: string | undefined): string {
  return key === undefined ? `replay:${replay}` : `replay:${replay}:${key}`;
}

export function replayHoldOf(entry: HeldKey): ReplayHold | null {
  const [, replay, key] = (entry.by.startsWith(REPLAY_PROCESS) ? ENTRY.exec(entry.key) : null) ?? [];
  return replay === undefined ? null : { entry, replay, key };
}

export function replayHolds({ held }: Pick<Controls, 'held'>): readonly ReplayHold[] {
  return held.flatMap((entry) => replayHoldOf(entry) ?? []);
}

/** The fields of a hold's note that say whether its rebuild may have cleared the key. A hold joins the queue before that. */
const clearingSchema = z.object({
  strict: z.literal(true),
  queued: z.literal(true),
  from: z.literal('earliest'),
  handler: z.string().optional(),
});

/**
 * The keys that would be half rebuilt if these holds were released.
 *
 * @param areLive the holds are the live pipeline's. Their handler is then the live one, even if it has a name too.
 */
export function halfRebuiltBy(
  holds: readonly ReplayHold[],
  areLive: boolean,
): Pick<HalfRebuilt, 'key' | 'handler'>[] {
  return holds.flatMap(({ entry, key = null }) => {
    const { data } = clearingSchema.safeParse(jsonOf(entry.note));
    return data === undefined ? [] : [{ key, handler: areLive ? null : (data.handler ?? null) }];
  });
}

function jsonOf(note: string): unknown {
  try {
    return JSON.parse(note);
  } catch {
    return null;
  }
}

export function isOperatorsHold(entry: HeldKey): boolean {
  return replayHoldOf(entry) === null && halfRebuiltOf(entry) === null;
}

/** The holds of each replay. One that replays several keys has thousands. */
export function byReplay<Hold extends { readonly replay: string }>(
  holds: readonly Hold[],
): [Hold, ...Hold[]][] {
  const groups = new Map<string, [Hold, ...Hold[]]>();
  for (const hold of holds)
    if (groups.get(hold.replay)?.push(hold) === undefined) groups.set(hold.replay, [hold]);
  return [...groups.values()];
}

/** A replay's hold, for status displays. */
export interface ReplayHoldView {
  readonly replay: string;
  /** The held key; null for all keys. */
  readonly key: string | null;
  /** Releasing this name abandons the replay. */
  readonly entry: string;
  /** ISO 8601 UTC. */
  readonly at: string;
  /** The replay has failed or was interrupted, and the owner will not finish it. */
  readonly stopped?: true;
}

/** Separates the keys that operators hold from the holds of replays and the half-rebuilt keys, which are stored among them. */
export function splitHolds(held: readonly HeldKey[]): {
  readonly operators: readonly HeldKey[];
  readonly replays: readonly ReplayHoldView[];
  readonly halfRebuilt: readonly HalfRebuilt[];
} {
  return {
    operators: held.filter(isOperatorsHold),
    halfRebuilt: held.flatMap((entry) => halfRebuiltOf(entry) ?? []),
    replays: replayHolds({ held }).map(({ replay, key = null, entry }) => ({
      replay,
      key,
      entry: entry.key,
      at: entry.at,
      ...(entry.by.startsWith(ENDED_REPLAY) && !entry.note.includes('"automatic":true') && { stopped: true }),
    })),
  };
}

/** The keys that the executor must hold back, for operators and replays together. */
export function heldBack({ paused, held }: Controls): {
  readonly all: boolean;
  readonly keys: ReadonlySet<string>;
} {
  const keys = held
    .filter((entry) => halfRebuiltOf(entry) === null)
    .map((entry) => (replayHoldOf(entry) ?? entry).key);
  return {
    all: paused !== null || keys.includes(undefined),
    keys: new Set(keys.filter((key) => key !== undefined)),
  };
}
