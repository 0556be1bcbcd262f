import type { JSX } from 'preact';
import type { ErrorGroupsResponse } from '@strandline/admin';
import { retryAll } from '../actions/pipelines.ts';
import { get, pipelinePath } from '../api/client.ts';
import { ChangeButton } from '../components/button.tsx';
import { Panel } from '../components/panel.tsx';
import { UntrustedText, KeyText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { now } from '../state/live.ts';
import { usePolled } from '../state/polled.ts';
import { errorText } from '../text/errors.ts';
import { count } from '../text/numbers.ts';
import { ago, clock } from '../text/times.ts';

/** Milliseconds between requests, each of which reads the errors of all parked keys. */
const POLL_INTERVAL = 5_000;

const OWNER_COLUMNS = [
  ['retrying', 'Retrying'],
  ['halted', 'Halted'],
  ['parked', 'Parked'],
] as const;
const STANDBY_COLUMNS = [['parked', 'Keys with dead letters']] as const;

/** Failing and parked keys by error, with one button for all of them. */
export function ErrorGroups({ pipeline }: { readonly pipeline: string }): JSX.Element | null {
  const { data } = usePolled(
    `errors ${pipeline}`,
    (signal) => get<ErrorGroupsResponse>(pipelinePath(pipeline, '/errors'), {}, signal),
    POLL_INTERVAL,
  );
  const groups = data?.groups ?? [];
  if (data === null || groups.length === 0) return null;
  const columns = data.owned === false ? STANDBY_COLUMNS : OWNER_COLUMNS;
  return (
    <Panel
      title="Errors"
      tools={
        <ChangeButton kind="main" onPress={() => retryAll(pipeline)}>
          Retry all
        </ChangeButton>
      }
    >
      <div class="table-box">
        <table>
          <caption class="unseen">Keys by error</caption>
          <thead>
            <tr>
              <th class="wide">Error</th>
              {columns.map(([field, label]) => (
                <th key={field} class="number">
                  {label}
                </th>
              ))}
              <th>First seen</th>
              <th>Last seen</th>
              <th>Example</th>
            </tr>
          </thead>
          <tbody>
            {groups.map(({ error, firstSeenAt, lastSeenAt, keys: [key = ''], ...counts }) => (
              <tr key={JSON.stringify(error)}>
                <td class="wide">
                  <UntrustedText text={errorText(error)} />
                </td>
                {columns.map(([field, label]) => (
                  <td key={field} class="number" data-label={label}>
                    {count(counts[field])}
                  </td>
                ))}
                <td class="time" data-label="First seen" title={clock(firstSeenAt)}>
                  {ago(firstSeenAt, now.value)}
                </td>
                <td class="time" data-label="Last seen" title={clock(lastSeenAt)}>
                  {ago(lastSeenAt, now.value)}
                </td>
                <td data-label="Example">
                  <a href={href({ view: 'key', pipeline, key })}>
                    <KeyText text={key} />
                  </a>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {data.owned === false && <p class="dim">Only the owner can count the other failing keys.</p>}
      {data.partial && <p class="dim">Not all keys were counted.</p>}
    </Panel>
  );
}
