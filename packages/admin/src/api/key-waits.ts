import type { Remedy } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import {
  causeOf,
  commandsFor,
  isSameKey,
  KeyExplainer,
  type KeyActions,
  type KeyWait,
  type Pipeline,
  type StrandView,
  type StuckKey,
} from '@strandline/pipeline';
import type { Reports } from '../live/reports.js';

/** The console's buttons, which the advice for a key names. */
const BUTTONS: Readonly<Record<keyof KeyActions, string>> = {
  retry: 'press “Retry now”',
  retryStored: 'press “Retry dead letters”',
  skipStored: 'select it under “Dead letters” and press “Skip first dead letter”',
  release: 'press “Release”',
  abandon: 'press “Abandon the replay” under “Health and owners”',
  resume: 'press “Resume the pipeline” on the overview',
  start: 'start it',
};

/** Milliseconds. Live keys must be shown even while the stores do not answer. */
const STORE_TIMEOUT = 1_000;
/** The report and the stores each name this many keys at most. */
const SAMPLED_KEYS = 10;

/** @param keys the keys whose dead letters are read; by default, those that wait longest */
export async function explainerOf(
  pipeline: Pipeline,
  reports: Reports,
  keys?: readonly string[],
): Promise<KeyExplainer> {
  const read = <T>(ask: () => Promise<T>): Promise<T | null> =>
    withDeadline(STORE_TIMEOUT, ask, () => new Error('no answer')).catch(() => null);
  const [controls, stored, details] = await Promise.all([
    read(() => pipeline.control.controls()),
    read(async () => (await pipeline.deadLetters?.waitingKeys(keys)) ?? null),
    reports.details(pipeline),
  ]);
  return new KeyExplainer(
    { details, isStopped: false, controls, stored, now: Date.now() },
    buttonsFor(pipeline.name),
  );
}

/** The text names the buttons, and `commands` has the same steps for another client. */
function buttonsFor(pipeline: string): (key: string, hold: string) => KeyActions {
  const commandsOf = commandsFor(pipeline);
  return (key, hold) => {
    const commands = commandsOf(key, hold);
    const names = Object.keys(BUTTONS) as (keyof KeyActions)[];
    return Object.fromEntries(
      names.map((name) => [name, { ...commands[name], remedy: BUTTONS[name] }]),
    ) as Record<keyof KeyActions, Remedy>;
  };
}

export async function withWaits(
  pipeline: Pipeline,
  reports: Reports,
  strands: readonly StrandView[],
): Promise<(StrandView & { readonly wait: KeyWait | null })[]> {
  const explainer = await explainerOf(
    pipeline,
    reports,
    pipeline.status().parked === 0 ? [] : strands.map(({ key }) => key),
  );
  return strands.map((strand) => ({ ...strand, wait: explainer.of(strand.key, strand) }));
}

/** Some keys that are stuck for a reason of their own, with the strands of those that fail in this process. */
export async function stuckKeysOf(
  pipeline: Pipeline,
  reports: Reports,
): Promise<{
  keys: (StuckKey & { readonly strand: StrandView | null; readonly cause: string })[];
  more: boolean;
}> {
  const all = (await explainerOf(pipeline, reports)).stuck();
  // A process that is not the owner has no strands.
  const failing = all.length === 0 ? null : await pipeline.strands({ sort: 'failing' }).catch(() => null);
  const keys = all.map((one) => {
    const strand = failing?.strands.find(({ key }) => isSameKey(key, one.key)) ?? null;
    return { ...one, key: strand?.key ?? one.key, strand, cause: `${causeOf(one)}\n${one.action}` };
  });
  return { keys, more: all.length >= SAMPLED_KEYS };
}
