import type { JSX } from 'preact';
import type { AuditResponse, PipelineResponse } from '@strandline/admin';
import { get } from '../api/client.ts';
import { Badge } from '../components/badge.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Loading } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { UntrustedText } from '../components/text.tsx';
import { usePolled } from '../state/polled.ts';
import { clock } from '../text/times.ts';
import { visible } from '../text/visible.ts';

/** The recent changes made through this process. Older ones are in the process log. */
export function AuditView({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { data, problem } = usePolled(`audit ${pipeline.name}`, (signal) =>
    get<{ entries: readonly AuditResponse[] }>('audit', { limit: 500 }, signal, pipeline.name),
  );
  const entries = (data?.entries ?? []).filter((entry) => entry.pipeline === pipeline.name);
  return (
    <>
      <PageTitle title="Audit log" />
      <ProblemBox problem={problem} />
      <Loading data={data} problem={problem} />
      {data !== null && entries.length === 0 && (
        <EmptyState>No changes have been made through this process since it started.</EmptyState>
      )}
      {entries.length > 0 && (
        <div class="table-box">
          <table>
            <caption class="unseen">Changes, newest first</caption>
            <thead>
              <tr>
                <th>Time</th>
                <th>Operator</th>
                <th>Action</th>
                <th class="wide">Details</th>
                <th>Outcome</th>
              </tr>
            </thead>
            <tbody>
              {entries.map((entry, at) => (
                <tr key={`${entry.at} ${String(at)}`}>
                  <td>{clock(entry.at)}</td>
                  <td>
                    <UntrustedText text={entry.by} /> <span class="dim">{entry.from}</span>
                  </td>
                  <td>
                    <code>{entry.action}</code>
                  </td>
                  <td class="wide">
                    <UntrustedText text={visible(aboutText(entry.about), 300)} />
                  </td>
                  <td>
                    <Badge tone={entry.outcome === 'done' ? 'good' : 'bad'}>{entry.outcome}</Badge>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}

function aboutText(about: AuditResponse['about']): string {
  return Object.entries(about)
    .filter(([, value]) => value !== null && value !== '')
    .map(([name, value]) => `${name} ${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .join(', ');
}
