import type { JSX } from 'preact';
import type { PipelineResponse } from '@strandline/admin';
import { verdictOf } from '../attention/attention.ts';
import { Badge, StateBadge } from '../components/badge.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { UntrustedText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { useOwnersSnapshots } from '../state/owners.ts';
import { bytes, count, lagEvents, rate } from '../text/numbers.ts';

export function PipelinesView(): JSX.Element {
  const pipelines = useOwnersSnapshots();
  return (
    <>
      <PageTitle title="Pipelines" />
      <div class="table-box">
        <table>
          <caption class="unseen">The pipelines of this process</caption>
          <thead>
            <tr>
              <th>Pipeline</th>
              <th>State</th>
              <th class="wide">Status</th>
              <th class="number">Succeeded/s</th>
              <th class="number">Pending</th>
              <th class="number">Behind</th>
            </tr>
          </thead>
          <tbody>
            {pipelines.map((pipeline) => (
              <Row key={pipeline.name} pipeline={pipeline} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function Row({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { name, state, look, sample, report } = pipeline;
  const verdict = verdictOf(pipeline);
  return (
    <tr>
      <td>
        <a href={href({ view: 'overview', pipeline: name })}>
          <UntrustedText text={name} />
        </a>
      </td>
      <td>
        <StateBadge state={state} />
      </td>
      <td class="wide">
        <Badge tone={verdict.tone}>{verdict.text}</Badge>
      </td>
      <td class="number" data-label="Succeeded/s">
        {rate(sample?.succeeded)}
      </td>
      <td class="number" data-label="Pending">
        {count(report === null ? null : lagEvents(look))}
      </td>
      <td class="number" data-label="Behind">
        {bytes(look.source?.lagBytes)}
      </td>
    </tr>
  );
}
