import { withDeadline } from '@strandline/core/timing';
import {
  isSameKey,
  KeyExplainer,
  NO_DETAILS,
  type KeyActions,
  type KeyWait,
  type Pipeline,
  type StrandView,
  type StuckKey,
} from '@strandline/pipeline';

/** The console's buttons, which the advice for a key names. */
const BUTTONS: KeyActions = {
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
/** The most keys that are shown with the same reason. */
const PER_REASON = 2;

/** @param keys the keys whose dead letters are read; by default, those that wait longest */
export async function explainerOf(pipeline: Pipeline, keys?: readonly string[]): Promise<KeyExplainer> {
  const read = <T>(ask: () => Promise<T>): Promise<T | null> =>
    withDeadline(STORE_TIMEOUT, ask, () => new Error('no answer')).catch(() => null);
  const [controls, stored] = await Promise.all([
    read(() => pipeline.control.controls()),
    read(async () => (await pipeline.deadLetters?.waitingKeys?.(keys)) ?? null),
  ]);
  const details = { ...NO_DETAILS, ...pipeline.details() };
  return new KeyExplainer({ details, isStopped: false, controls, stored, now: Date.now() }, () => BUTTONS);
}

export async function withWaits(
  pipeline: Pipeline,
  strands: readonly StrandView[],
): Promise<(StrandView & { readonly wait: KeyWait | null })[]> {
  const explainer = await explainerOf(
    pipeline,
    pipeline.status().parked === 0 ? [] : strands.map(({ key }) => key),
  );
  return strands.map((strand) => ({ ...strand, wait: explainer.of(strand.key, strand) }));
}

/** Some keys that are stuck for a reason of their own, with the strands of those that fail in this process. */
export async function stuckKeysOf(
  pipeline: Pipeline,
): Promise<{ keys: (StuckKey & { readonly strand: StrandView | null })[]; more: boolean }> {
  const all = (await explainerOf(pipeline)).stuck();
  // Numbers of attempts and ids do not make another reason.
  const reasonOf = ({ why }: StuckKey): string => why.replaceAll(/\d+/g, '');
  const shown = all.filter(
    (one) => all.filter((other) => reasonOf(other) === reasonOf(one)).indexOf(one) < PER_REASON,
  );
  // A process that is not the owner has no strands.
  const failing = shown.length === 0 ? null : await pipeline.strands({ sort: 'failing' }).catch(() => null);
  const keys = shown.map((one) => {
    const strand = failing?.strands.find(({ key }) => isSameKey(key, one.key)) ?? null;
    return { ...one, key: strand?.key ?? one.key, strand };
  });
  return { keys, more: all.length > shown.length };
}
