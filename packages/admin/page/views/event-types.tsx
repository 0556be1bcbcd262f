import type { JSX } from 'preact';
import type { PipelineResponse } from '@strandline/admin';
import { Panel } from '../components/panel.tsx';
import { KeyText } from '../components/text.tsx';
import { count } from '../text/numbers.ts';

const OUTCOMES = ['handled', 'filtered', 'ignored'] as const;
const LABELS = { handled: 'Handled', filtered: 'Filtered', ignored: 'Ignored' };

/** The outcomes of each event type, which show a filter or route that drops everything. */
export function EventTypes({ types = [] }: Pick<PipelineResponse['look'], 'types'>): JSX.Element | null {
  if (types.length === 0) return null;
  return (
    <Panel title="Event types">
      <div class="table-box">
        <table>
          <caption class="unseen">Events by type, since the takeover</caption>
          <thead>
            <tr>
              <th class="wide">Type</th>
              {OUTCOMES.map((outcome) => (
                <th key={outcome} class="number">
                  {LABELS[outcome]}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {types.map((one) => (
              <tr key={one.type}>
                <td class="wide">{one.type === null ? '(no type)' : <KeyText text={one.type} />}</td>
                {OUTCOMES.map((outcome) => (
                  <td key={outcome} class="number" data-label={LABELS[outcome]}>
                    {count(one[outcome])}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
}
