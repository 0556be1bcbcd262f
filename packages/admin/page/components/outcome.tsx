import type { JSX } from 'preact';
import type { KeyEventsResponse } from '@strandline/admin';
import { errorText } from '../text/errors.ts';
import { amount } from '../text/numbers.ts';
import { clock } from '../text/times.ts';
import { UntrustedText } from './text.tsx';

type Recorded = Pick<KeyEventsResponse['events'][number], 'deliveredAt' | 'trouble' | 'wasDelivered'>;

/** When an event was delivered, and what has held it up. */
export function Outcome({
  outcome: { state, deliveredAt, trouble, wasDelivered },
}: {
  readonly outcome: Recorded & { readonly state: string | null };
}): JSX.Element {
  const { attempts = 0, firstFailedAt, error, storedAt, reason, actions = [] } = trouble ?? {};
  const lines = [
    state === 'delivered' &&
      (deliveredAt === undefined ? 'Time not recorded; a route may have ignored it' : clock(deliveredAt)),
    wasDelivered === true && 'Delivered before its erasure',
    firstFailedAt !== undefined && `First failed ${clock(firstFailedAt)}, ${amount(attempts, 'attempt')}`,
    error !== undefined && `Last error: ${errorText(error)}`,
    storedAt !== undefined && `Dead letter (${reason ?? ''}) since ${clock(storedAt)}`,
    ...actions.map(({ at, action }) => `Operator: ${action}, ${clock(at)}`),
  ].filter((line) => line !== false);
  return (
    <>
      {lines.map((line) => (
        <p key={line} class="dim">
          <UntrustedText text={line} />
        </p>
      ))}
    </>
  );
}
