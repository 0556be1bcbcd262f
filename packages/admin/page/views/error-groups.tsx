import type { JSX } from 'preact';
import type { ErrorGroupsResponse } from '@strandline/admin';
import { retryAll } from '../actions/pipelines.ts';
import { get, pipelinePath } from '../api/client.ts';
import { ChangeButton } from '../components/button.tsx';
import { Panel } from '../components/panel.tsx';
import { UntrustedText, KeyText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { usePolled } from '../state/polled.ts';
import { errorText } from '../text/errors.ts';
import { count } from '../text/numbers.ts';

/** Milliseconds between requests, each of which reads the errors of all parked keys. */
const POLL_INTERVAL = 5_000;

/** Failing and parked keys by error, with one button for all of them. The keys that an outage makes retry are left out. */
export function ErrorGroups({
  pipeline,
  isOutage,
}: {
  readonly pipeline: string;
  readonly isOutage: boolean;
}): JSX.Element | null {
  const { data } = usePolled(
    `errors ${pipeline}`,
    (signal) => get<ErrorGroupsResponse>(pipelinePath(pipeline, '/errors'), {}, signal),
    POLL_INTERVAL,
  );
  const groups = data?.groups.filter(({ halted, parked }) => !isOutage || halted + parked > 0) ?? [];
  if (data === null || groups.length === 0) return null;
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
              <th class="number">Retrying</th>
              <th class="number">Halted</th>
              <th class="number">Parked</th>
              <th>Example</th>
            </tr>
          </thead>
          <tbody>
            {groups.map(({ error, retrying, halted, parked, keys: [key = ''] }) => (
              <tr key={JSON.stringify(error)}>
                <td class="wide">
                  <UntrustedText text={errorText(error)} />
                </td>
                <td class="number" data-label="Retrying">
                  {count(retrying)}
                </td>
                <td class="number" data-label="Halted">
                  {count(halted)}
                </td>
                <td class="number" data-label="Parked">
                  {count(parked)}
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
      {data.partial && <p class="dim">Not all keys were counted.</p>}
    </Panel>
  );
}
