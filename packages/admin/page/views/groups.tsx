import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { PipelineResponse } from '@strandline/admin';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { Panel } from '../components/panel.tsx';
import { GroupText } from '../components/text.tsx';
import { DEFAULT_FILTER, href } from '../routing/route.ts';
import { count } from '../text/numbers.ts';
import { span } from '../text/times.ts';

/** As many as fit on the first screen. */
const FIRST_ROWS = 5;

/** The groups that fail, and then those with the largest backlog. */
export function Groups({
  pipeline: {
    name,
    look: { groups },
    deadLetters,
  },
}: {
  readonly pipeline: PipelineResponse;
}): JSX.Element | null {
  const [all, showAll] = useState(false);
  if (groups === undefined || groups.active === 0) return null;
  const waiting = groups.listed.filter(({ error, state }) => error !== null || state === 'throttled');
  const worst = [...new Set([...waiting, ...groups.listed])].slice(0, all ? undefined : FIRST_ROWS);
  return (
    <Panel
      title={`Groups with a backlog: ${count(groups.active)}`}
      tools={
        worst.length < groups.listed.length && (
          <Button
            onPress={() => {
              showAll(true);
            }}
          >
            Show more
          </Button>
        )
      }
    >
      <div class="table-box">
        <table>
          <caption class="unseen">
            The groups that fail, have the largest backlog or have the oldest event
          </caption>
          <thead>
            <tr>
              <th class="wide">Group</th>
              <th>State</th>
              <th class="number">Events</th>
              <th class="number">Running</th>
              <th class="number">Oldest</th>
            </tr>
          </thead>
          <tbody>
            {worst.map(({ group, state, error, events, storedEvents, running, oldestCommit }) => (
              <tr key={group}>
                <td class="wide">
                  {deadLetters && group !== '' ? (
                    <a href={href({ view: 'letters', pipeline: name, filter: { ...DEFAULT_FILTER, group } })}>
                      <GroupText name={group} />
                    </a>
                  ) : (
                    <GroupText name={group} />
                  )}
                </td>
                <td data-label="State">
                  <StateBadge state={error === null || state === 'outage' ? state : 'timing out'} />
                </td>
                <td
                  class="number"
                  data-label="Events"
                  title={`${count(storedEvents)} in the dead-letter table`}
                >
                  {count(events + storedEvents)}
                </td>
                <td class="number" data-label="Running">
                  {count(running)}
                </td>
                <td class="number" data-label="Oldest">
                  {span(Date.now() - Date.parse(oldestCommit))}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
}
