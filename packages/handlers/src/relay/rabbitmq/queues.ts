import type { Finding } from '@strandline/core';
import { warnings } from '../shared/findings.js';

/** As the management API describes it. */
export interface Queue {
  readonly name: string;
  readonly type?: string;
  readonly durable: boolean;
  readonly auto_delete: boolean;
  readonly arguments: Readonly<Record<string, unknown>>;
  /** The policy merged with the operator's. It appears some seconds after a change. */
  readonly effective_policy_definition?: Readonly<Record<string, unknown>>;
}

/** A consumer that crashes and restarts every second reaches a smaller limit within three hours. */
const SMALL_LIMIT = 10_000;
const SET_LIMIT =
  'Set delivery-limit to 1000000 in a policy, and declare the queues without a smaller x-delivery-limit.';

/** Judges whether the queues keep their messages, and hand them to consumers in order. */
export function judgeQueues(queues: readonly Queue[], isBefore43: boolean): Finding[] {
  const those = (test: (queue: Queue) => boolean): string[] => queues.filter(test).map(({ name }) => name);
  const withLimit = (test: (limit: number | null) => boolean): string[] =>
    those((queue) => queue.type === 'quorum' && test(deliveryLimitOf(queue)));
  return [
    ...warnings('durable', 'every queue is durable', [
      [
        those((queue) => !queue.durable || queue.auto_delete),
        'not durable, or deleted automatically',
        'Declare durable queues, such as quorum queues.',
      ],
      [
        those(dropsMessages),
        'queues that drop messages at a length limit or an age',
        'Set overflow to reject-publish in both the arguments and the policy, if they name it, and remove message-ttl and expires.',
      ],
    ]),
    ...warnings('order', 'every queue has a single active consumer, and returns a message to its head', [
      [
        those(
          ({ arguments: given }) =>
            given['x-single-active-consumer'] !== true && given['x-queue-type'] !== 'stream',
        ),
        'several consumers would share the events of a key in',
        'Declare the queues with x-single-active-consumer: true, or run one consumer for each.',
      ],
      [
        withLimit((limit) => isBefore43 && limit !== null && limit < 0),
        'with the delivery limit -1, a returned message goes behind later ones in',
        SET_LIMIT,
      ],
      [
        withLimit((limit) => limit !== null && limit >= 0 && limit < SMALL_LIMIT),
        'at a small delivery limit, a message is removed and later ones pass it in',
        SET_LIMIT,
      ],
      [
        withLimit((limit) => limit === null),
        'the default delivery limit removes a message after 20 failed deliveries (before RabbitMQ 4, a returned message goes behind later ones) in',
        SET_LIMIT,
      ],
      [
        those(
          (queue) =>
            !isBefore43 &&
            queue.type === 'quorum' &&
            (choiceOf(queue, 'delayed-retry-type') ?? 'disabled') !== 'disabled',
        ),
        'later messages pass one that waits for a delayed retry in',
        'Set delayed-retry-type to disabled in a policy, and retry in the consumer.',
      ],
    ]),
  ];
}

/** The values that the queue's argument and its policy give a setting. */
function valuesOf(queue: Queue, setting: string): unknown[] {
  const values = [queue.arguments[`x-${setting}`], queue.effective_policy_definition?.[setting]];
  return values.filter((value) => value !== undefined);
}

/** For a setting that is no number, a quorum queue follows its policy, and a classic queue its argument. */
function choiceOf(queue: Queue, setting: string): unknown {
  return valuesOf(queue, setting).at(queue.type === 'quorum' ? -1 : 0);
}

/** The smaller limit applies, and -1 only if there is no other. Null if none is set. */
function deliveryLimitOf(queue: Queue): number | null {
  const limits = valuesOf(queue, 'delivery-limit').map(Number);
  const finite = limits.filter((limit) => limit >= 0);
  return finite.length > 0 ? Math.min(...finite) : (limits[0] ?? null);
}

function dropsMessages(queue: Queue): boolean {
  const has = (setting: string): boolean => valuesOf(queue, setting).length > 0;
  const overflow = choiceOf(queue, 'overflow');
  // A quorum queue accepts reject-publish-dlx, and then drops its head.
  const rejects =
    overflow === 'reject-publish' || (overflow === 'reject-publish-dlx' && queue.type !== 'quorum');
  return (
    queue.type !== 'stream' &&
    (has('message-ttl') || has('expires') || ((has('max-length') || has('max-length-bytes')) && !rejects))
  );
}
