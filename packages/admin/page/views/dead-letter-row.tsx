import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { DeadLetterResponse, PayloadResponse } from '@strandline/admin';
import { get, pipelinePath } from '../api/client.ts';
import { Attempts } from '../components/attempts.tsx';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { Facts } from '../components/panel.tsx';
import { Payload } from '../components/payload.tsx';
import { GroupText, UntrustedText, KeyText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { now } from '../state/live.ts';
import { briefErrorText } from '../text/errors.ts';
import { count } from '../text/numbers.ts';
import { ago, clock } from '../text/times.ts';
import { visible } from '../text/visible.ts';

export function DeadLetterRow({
  pipeline,
  letter,
  chosen,
  onChoose,
}: {
  readonly pipeline: string;
  readonly letter: DeadLetterResponse;
  readonly chosen: boolean;
  readonly onChoose: (key: string) => void;
}): JSX.Element {
  const [opened, open] = useState(false);
  const { event, reason, parkedAt, failure } = letter;
  return (
    <>
      <tr class={chosen ? 'chosen' : ''}>
        <td>
          <input
            type="checkbox"
            aria-label={`Select key ${visible(event.key, 60)}`}
            checked={chosen}
            onChange={() => {
              onChoose(event.key);
            }}
          />
        </td>
        <td class="wide">
          <a href={href({ view: 'key', pipeline, key: event.key })}>
            <KeyText text={event.key} />
          </a>
          {event.group !== undefined && (
            <p class="dim">
              Group <GroupText name={event.group} />
            </p>
          )}
        </td>
        <td data-label="Event">
          <UntrustedText text={`${event.type ?? ''} ${visible(event.id, 40)}`.trim()} />
        </td>
        <td>
          <StateBadge state={reason} />{' '}
          {letter.state === 'waiting' ? (
            letter.held === true && <StateBadge state="held" />
          ) : (
            <StateBadge state={letter.state} />
          )}
        </td>
        <td data-label="Stored" title={clock(parkedAt)}>
          {ago(parkedAt, now.peek())}
        </td>
        <td class="error">
          {failure !== null && (
            <span class="why">
              <UntrustedText text={briefErrorText(failure.error)} />
            </span>
          )}{' '}
          <Button
            label={`${opened ? 'Close' : 'Open'} the dead letter of event ${visible(event.id, 40)}`}
            onPress={() => {
              open(!opened);
            }}
          >
            {opened ? 'Close' : 'Open'}
          </Button>
        </td>
      </tr>
      {opened && (
        <tr class="opened">
          <td colSpan={6}>
            <DeadLetterDetails pipeline={pipeline} letter={letter} />
          </td>
        </tr>
      )}
    </>
  );
}

function DeadLetterDetails({
  pipeline,
  letter,
}: {
  readonly pipeline: string;
  readonly letter: DeadLetterResponse;
}): JSX.Element {
  const { id, event, failure, state, place, parkedAt } = letter;
  return (
    <div class="letter">
      <Facts
        facts={[
          ['Dead letter', `${id} (sequence number ${count(place)})`],
          ['State', <StateBadge state={state} />],
          ['Event', <UntrustedText text={event.id} />],
          ['Table', <UntrustedText text={event.table} />],
          ['Committed', clock(event.committedAt)],
          ['Stored', clock(parkedAt)],
          ['Position', <code>{event.position}</code>],
          ...(failure === null
            ? []
            : ([
                ['Attempts', count(failure.attempts)],
                ['First failed', clock(failure.firstFailedAt)],
                ['Last failed', clock(failure.lastFailedAt)],
              ] as const)),
        ]}
      />
      {failure !== null && failure.history.length > 1 && <Attempts history={failure.history} />}
      {failure !== null && (
        <details>
          <summary>Full error</summary>
          <pre tabIndex={0} aria-label="Error and stack trace">
            <UntrustedText text={failure.error.stack === '' ? failure.error.message : failure.error.stack} />
          </pre>
        </details>
      )}
      <Payload
        what={`event ${visible(event.id, 40)}`}
        load={() => get<PayloadResponse>(pipelinePath(pipeline, `/letters/${id}/payload`))}
      />
    </div>
  );
}
