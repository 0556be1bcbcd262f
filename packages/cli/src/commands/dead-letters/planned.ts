import {
  shortKey,
  type DeadLetterPlan,
  type DeadLetterReport,
  type DeadLetterRequest,
} from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import { written } from '../../output/streams.js';
import { amount, printable } from '../../output/text.js';
import type { DeadLetterContext } from './options.js';

const MAX_LISTED_KEYS = 20;

/**
 * Shows the plan on stderr, asks, and carries out that plan. Without a question it plans and acts in one call, which a key that is
 * being delivered cannot outrun.
 *
 * @param question null if nobody is to be asked
 */
export async function planAndAct(
  { client, streams }: DeadLetterContext,
  request: DeadLetterRequest,
  question: string | null,
): Promise<DeadLetterReport> {
  const shown = question === null ? null : await client.plan(request);
  if (shown !== null && question !== null && shown.events > 0) {
    await written(streams.stderr, planText(shown));
    await confirm(question, undefined, streams);
  }
  return client.carryOut(shown ?? request);
}

export function planText({ summary, keys, keyCount, first }: DeadLetterPlan): string {
  const lines = keys.slice(0, MAX_LISTED_KEYS).map(({ key, waiting, skipped }) => {
    const counts = Object.entries({ waiting, skipped }).flatMap(([state, n]) =>
      n === 0 ? [] : `${String(n)} ${state}`,
    );
    const event =
      first &&
      `dead letter ${first.letter}, event ${first.id}${first.type === null ? '' : ` (${first.type})`}`;
    return `  key ${printable(shortKey(key))}: ${printable(event ?? counts.join(', '))}`;
  });
  const more = keyCount > lines.length ? [`  and ${amount(keyCount - lines.length, 'more key')}`] : [];
  return `${[summary, ...lines, ...more].join('\n')}\n`;
}

/** The plan as `--json` prints it. */
export function planRecord({
  summary,
  keys,
  keyCount,
  events,
  skipped,
  outOfOrder,
  first,
}: DeadLetterPlan): object {
  const short = keys.map((one) => ({ ...one, key: shortKey(one.key) }));
  return { summary, keys: short, keyCount, events, skipped, outOfOrder, first };
}
