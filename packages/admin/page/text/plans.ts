import type { LetterPlanResponse, RetriedResponse } from '@strandline/admin';
import { amount, count } from './numbers.ts';
import { visible } from './visible.ts';

const LISTED_KEYS = 20;

/** A line for each key of some plans, with its events. */
export function keyLines(plans: readonly LetterPlanResponse[]): string[] {
  const lines = plans.flatMap(({ keys, first }) =>
    keys.map(({ key, waiting, skipped }) => {
      const counts = Object.entries({ waiting, skipped }).flatMap(([state, n]) =>
        n === 0 ? [] : `${count(n)} ${state}`,
      );
      return `Key ${visible(key, 80)}: ${first === null ? counts.join(', ') : eventText(first)}`;
    }),
  );
  const more = plans.reduce((sum, { keyCount }) => sum + keyCount, 0) - Math.min(lines.length, LISTED_KEYS);
  return [...lines.slice(0, LISTED_KEYS), ...(more > 0 ? [`And ${amount(more, 'more key')}.`] : [])];
}

export function eventText({ id, type }: { readonly id: string; readonly type: string | null }): string {
  return `event ${visible(id, 60)}${type === null ? '' : ` (${visible(type, 60)})`}`;
}

export function keysText(keys: readonly string[], total = keys.length): string {
  return total === 1 ? visible(keys[0] ?? '', 80) : amount(total, 'key');
}

/** It promises a run only for the keys that nothing else keeps waiting. */
export function retriedText({ keys, held, inBackoff, paused, outOfOrder }: RetriedResponse): string {
  const running = keys.length - held.length - inBackoff.length;
  const when = paused ? ' once the pipeline is resumed' : '';
  const texts = [
    outOfOrder > 0 && `${amount(outOfOrder, 'skipped event')} will be delivered out of order${when}.`,
    outOfOrder === 0 && running > 0 && `${amount(running, 'key')} will run again${when}, in order.`,
    held.length > 0 &&
      `${amount(held.length, 'key is', 'keys are')} held. Nothing of a held key runs until you release it.`,
    inBackoff.length > 0 &&
      `${amount(inBackoff.length, 'key is', 'keys are')} not parked, but between two attempts. To end that wait, press “Retry now” on the key’s page.`,
  ].filter((text) => text !== false);
  return texts.join(' ') || 'No waiting dead letters to retry. Skipped events stay skipped.';
}

export function unconfirmedText(keys: readonly string[]): string {
  return keys.length === 0
    ? ''
    : ` The delivery of ${keysText(keys)} did not stop in time, so an event may still have reached the handler. The timeline shows it.`;
}
