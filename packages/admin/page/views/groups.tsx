import type { JSX } from 'preact';
import type { PipelineResponse } from '@strandline/admin';
import { Panel } from '../components/panel.tsx';
import { KeyText } from '../components/text.tsx';
import { count } from '../text/numbers.ts';
import { span } from '../text/times.ts';

const COLUMNS = [
  ['events', 'Events in memory'],
  ['storedEvents', 'Stored events'],
  ['running', 'Running'],
] as const;

/** The groups that fail, have the largest backlog or have the oldest event. */
export function Groups({ groups }: Pick<PipelineResponse['look'], 'groups'>): JSX.Element | null {
  if (groups === undefined || groups.active === 0) return null;
  return (
    <Panel title={`Groups with a backlog: ${count(groups.active)}`}>
      <div class="table-box">
        <table>
          <caption class="unseen">
            The groups that fail, have the largest backlog or have the oldest event
          </caption>
          <thead>
            <tr>
              <th class="wide">Group</th>
              <th>State</th>
              {COLUMNS.map(([field, label]) => (
                <th key={field} class="number">
                  {label}
                </th>
              ))}
              <th class="number">Oldest event</th>
            </tr>
          </thead>
          <tbody>
            {groups.listed.map((one) => (
              <tr key={one.group}>
                <td class="wide">{one.group === '' ? '(no group)' : <KeyText text={one.group} />}</td>
                <td data-label="State">{one.state}</td>
                {COLUMNS.map(([field, label]) => (
                  <td key={field} class="number" data-label={label}>
                    {count(one[field])}
                  </td>
                ))}
                <td class="number" data-label="Oldest event">
                  {span(Date.now() - Date.parse(one.oldestCommit))}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
}
