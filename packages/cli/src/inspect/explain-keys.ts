import { commandsFor, detailsOf, KeyExplainer, sortInstances, type Pipeline } from '@strandline/pipeline';
import { waitText } from '../output/key-wait.js';
import { query, valueOf } from './query.js';

/** Milliseconds. The answers only add to a command's result, which must not wait long for a store that it does not need. */
const TIMEOUT = 2_000;

/** Begins the text for a key that has no waiting event on record, in a pipeline that would keep one waiting. */
export const UNRECORDED = 'Events that wait may not be recorded yet';

/**
 * The three answers for each of the keys that is waiting, as text.
 *
 * @param arePending whether the keys have events that are not handled. With `maybe`, the answers for such events are added.
 */
export type ExplainKeys = (keys: readonly string[], arePending?: boolean | 'maybe') => Promise<string>;

export function explainKeys(pipeline: Pipeline): ExplainKeys {
  const { name, offsets, deadLetters } = pipeline;
  const read = async <T>(ask: () => Promise<T>): Promise<T | null> => valueOf(await query(ask, TIMEOUT));
  return async (keys, arePending = false) => {
    if (keys.length === 0) return '';
    const [reports, controls, stored] = await Promise.all([
      read(() => offsets.instances.list(name)),
      read(() => offsets.controls.load(name)),
      read(async () => (await deadLetters?.waitingKeys(keys)) ?? null),
    ]);
    const instances = sortInstances(reports ?? [], null);
    const isStopped = reports?.length === 0;
    const sources = { details: detailsOf(instances), isStopped, controls, stored, now: Date.now() };
    const explainer = new KeyExplainer(sources, commandsFor(name));
    const texts = keys.map((key) => {
      const wait = explainer.of(key, arePending === true ? 'pending' : undefined);
      if (wait !== null) return waitText({ key, ...wait });
      const newer = arePending === 'maybe' ? explainer.of(key, 'pending') : null;
      return newer === null ? '' : `${UNRECORDED}. If it has any:\n${waitText({ key, ...newer })}`;
    });
    return texts.join('');
  };
}
