import type { JSX } from 'preact';
import type { KeyEventsResponse, KeyResponse, PayloadResponse, PipelineResponse } from '@strandline/admin';
import { startReplay } from '../actions/replays.ts';
import { get, pipelinePath } from '../api/client.ts';
import { StateBadge } from '../components/badge.tsx';
import { ChangeButton } from '../components/button.tsx';
import { Outcome } from '../components/outcome.tsx';
import { EmptyState, Panel } from '../components/panel.tsx';
import { Payload } from '../components/payload.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { GroupText, UntrustedText } from '../components/text.tsx';
import { usePolled } from '../state/polled.ts';
import { count } from '../text/numbers.ts';
import { clock } from '../text/times.ts';
import { visible } from '../text/visible.ts';
import { eventsOf, type KeyEvent } from './key-events.ts';

/** Milliseconds between requests, each of which reads the key's rows from the outbox. */
export const POLL_INTERVAL = 5_000;
/** The most dead letters that the API lists for a key. */
const LISTED_LETTERS = 50;

const MISSING = {
  deleted: 'Its outbox row is gone.',
  changed: 'Its outbox row has changed.',
  unreadable: 'Its outbox row cannot be read now.',
};

/** What has happened to a key: its events in commit order. */
export function Timeline({
  pipeline: { name, history },
  data,
}: {
  readonly pipeline: PipelineResponse;
  readonly data: KeyResponse;
}): JSX.Element {
  const { key, owned, strand, waiting, letters } = data;
  const { data: recorded, problem } = usePolled(
    `events ${name} ${key}`,
    async (signal) =>
      history ? get<KeyEventsResponse>(pipelinePath(name, '/key/events'), { key }, signal) : null,
    POLL_INTERVAL,
  );
  const events = eventsOf(recorded?.events ?? [], data);
  const hasGroups = events.some(({ group }) => group !== undefined);
  const notes = [
    !history && 'Delivered events are not listed, because the pipeline has no history.',
    recorded?.more === true &&
      `Of the recorded events, the newest ${count(recorded.events.length)} are listed. A replay includes the older ones.`,
    (strand?.depth ?? 0) - (strand?.stored ?? 0) > waiting.length && 'Later queued events may be missing.',
    (letters?.length ?? 0) >= LISTED_LETTERS && 'Further dead letters may be missing.',
    !owned && 'Events that only the owner has seen are missing.',
  ].filter(Boolean);
  return (
    <Panel
      title="Timeline"
      tools={
        events.some(({ isRecorded }) => isRecorded) && (
          <ChangeButton onPress={() => startReplay(name, { key, from: 'earliest' })}>
            Replay these events
          </ChangeButton>
        )
      }
    >
      <ProblemBox problem={problem} />
      {notes.length > 0 && <p class="dim">{notes.join(' ')}</p>}
      {recorded !== null && events.length === 0 && (
        <EmptyState>No events are recorded for this key.</EmptyState>
      )}
      {events.length > 0 && (
        <div class="table-box">
          <table>
            <caption class="unseen">Events, in commit order</caption>
            <thead>
              <tr>
                <th>Committed</th>
                <th>Type</th>
                {hasGroups && <th>Group</th>}
                <th>State</th>
                <th>Id</th>
                <th class="wide">Details</th>
              </tr>
            </thead>
            <tbody>
              {events.map((event) => (
                <tr key={`${event.position} ${event.id}`}>
                  <td data-label="Committed">
                    {event.fromTable && 'before '}
                    {clock(event.committedAt)}
                  </td>
                  <td data-label="Type">
                    <UntrustedText text={event.type === undefined ? 'unknown' : (event.type ?? '–')} />
                  </td>
                  {hasGroups && (
                    <td data-label="Group">
                      {event.group === undefined ? 'unknown' : <GroupText name={event.group} />}
                    </td>
                  )}
                  <td data-label="State">
                    <StateBadge state={event.state} />
                  </td>
                  <td data-label="Id" class="dim" title={`Position ${event.position}`}>
                    <UntrustedText text={visible(event.id, 60)} />
                  </td>
                  <td class="wide">
                    {event.isRecorded && <Outcome outcome={event} />}
                    {event.row !== undefined && <p class="dim">{MISSING[event.row]}</p>}
                    {event.type !== undefined && (
                      <Payload what={visible(event.id, 60)} load={() => payloadOf(name, key, event)} />
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Panel>
  );
}

function payloadOf(
  pipeline: string,
  key: string,
  { id, position, letter, isRecorded, row }: KeyEvent,
): Promise<PayloadResponse> {
  if (isRecorded && row === undefined)
    return get(pipelinePath(pipeline, '/key/events/payload'), { key, id, position });
  if (letter !== undefined) return get(pipelinePath(pipeline, `/letters/${letter}/payload`));
  return get(pipelinePath(pipeline, '/payload'), { key, position });
}
