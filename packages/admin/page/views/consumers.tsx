import type { JSX } from 'preact';
import type { StoryResponse } from '@strandline/admin';
import { get } from '../api/client.ts';
import { StateBadge } from '../components/badge.tsx';
import { Outcome } from '../components/outcome.tsx';
import { Panel } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { KeyText, UntrustedText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { usePolled } from '../state/polled.ts';
import { count } from '../text/numbers.ts';
import { clock } from '../text/times.ts';
import { visible } from '../text/visible.ts';
import { POLL_INTERVAL } from './timeline.tsx';

/** A key's events in commit order, with a column for each pipeline of the process. */
export function Consumers({ name: key }: { readonly name: string }): JSX.Element {
  const { data, problem } = usePolled(
    `story ${key}`,
    (signal) => get<StoryResponse>('history', { key }, signal),
    POLL_INTERVAL,
  );
  return (
    <Panel title="All consumers">
      <ProblemBox problem={problem} />
      {data?.failures.map(({ pipeline, error }) => (
        <p key={pipeline} class="notice-line">
          <UntrustedText text={`The history of ${pipeline} cannot be read: ${error.problem}`} />
        </p>
      ))}
      {data?.more === true && <p class="dim">The newest {count(data.events.length)} events are listed.</p>}
      {data !== null && data.events.length > 0 && (
        <div class="table-box">
          <table>
            <caption class="unseen">What each pipeline has done with the events</caption>
            <thead>
              <tr>
                <th>Committed</th>
                <th>Type</th>
                <th>Id</th>
                {data.pipelines.map((pipeline) => (
                  <th key={pipeline}>
                    <a href={href({ view: 'key', pipeline, key })}>{pipeline}</a>
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {data.events.map(({ id, position, committedAt, fromTable, type, consumers }) => (
                <tr key={`${position} ${id}`}>
                  <td data-label="Committed">
                    {fromTable && 'before '}
                    {clock(committedAt)}
                  </td>
                  <td data-label="Type">
                    <UntrustedText text={type === undefined ? 'unknown' : (type ?? '–')} />
                  </td>
                  <td data-label="Id" class="dim">
                    <UntrustedText text={visible(id, 60)} />
                  </td>
                  {data.pipelines.map((name) => (
                    <td key={name} data-label={name}>
                      <Cell consumer={consumers.find(({ pipeline }) => pipeline === name)} />
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Panel>
  );
}

type Consumer = StoryResponse['events'][number]['consumers'][number];

function Cell({ consumer }: { readonly consumer: Consumer | undefined }): JSX.Element {
  if (consumer === undefined) return <span class="dim">another outbox</span>;
  return (
    <>
      <StateBadge state={consumer.state ?? 'not recorded'} />
      {consumer.key !== undefined && (
        <p class="dim">
          Under the key <KeyText text={consumer.key} />
        </p>
      )}
      <Outcome outcome={consumer} />
    </>
  );
}
