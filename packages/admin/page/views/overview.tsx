import type { JSX } from 'preact';
import type { PipelineResponse } from '@strandline/admin';
import { pausePipeline, resumePipeline } from '../actions/pipelines.ts';
import { verdictOf } from '../attention/attention.ts';
import { StateBadge } from '../components/badge.tsx';
import { ChangeButton } from '../components/button.tsx';
import { ConcernList } from '../components/concern-list.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Facts, Panel } from '../components/panel.tsx';
import { KeyText, UntrustedText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { bytes, count, percent, rate } from '../text/numbers.ts';
import { seconds } from '../text/times.ts';
import { visible } from '../text/visible.ts';
import { ErrorGroups } from './error-groups.tsx';
import { EventTypes } from './event-types.tsx';
import { Groups } from './groups.tsx';
import { OverviewCharts } from './overview-charts.tsx';
import { StuckKeys } from './stuck-keys.tsx';

/** The first view of a pipeline: its status, its problems with their causes and actions, and recent charts. */
export function OverviewView({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { name, look, report } = pipeline;
  const verdict = verdictOf(pipeline);
  return (
    <>
      <PageTitle
        title={`Overview of ${visible(name, 60)}`}
        tools={
          look.paused === 'operator' ? (
            <ChangeButton kind="main" onPress={() => resumePipeline(name)}>
              Resume the pipeline
            </ChangeButton>
          ) : (
            <ChangeButton onPress={() => pausePipeline(name)}>Pause the pipeline</ChangeButton>
          )
        }
      >
        Overview
      </PageTitle>
      <p class={`verdict ${verdict.tone}`}>{verdict.text}</p>
      <div class="summary">
        {pipeline.rootCauses.length > 0 && (
          <Panel title="Problems">
            <ConcernList pipeline={pipeline} />
          </Panel>
        )}
        <div class="figures">
          <RateAndLag pipeline={pipeline} />
          {report !== null && <Groups pipeline={pipeline} />}
        </div>
      </div>
      <StuckKeys pipeline={name} />
      <ErrorGroups pipeline={name} />
      <OverviewCharts pipeline={name} isOwner={pipeline.owned !== false} />
      {report !== null && <EventTypes types={look.types} />}
      {report !== null && <CurrentState pipeline={pipeline} />}
    </>
  );
}

function RateAndLag({
  pipeline: { name, look, report },
}: {
  readonly pipeline: PipelineResponse;
}): JSX.Element {
  if (!report)
    return (
      <Panel title="Rate and lag">
        <EmptyState>Unknown: this process has no report of an owner.</EmptyState>
      </Panel>
    );
  return (
    <Panel
      title="Rate and lag"
      tools={
        report.owners.length > 0 && (
          <span class="dim">
            <UntrustedText text={`Reported by ${report.owners.join(', ')}`} />
          </span>
        )
      }
    >
      <Facts
        facts={[
          ['Events a second', `${rate(look.rates?.admitted)} read, ${rate(look.rates?.settled)} settled`],
          ['Unread log', bytes(look.source?.lagBytes)],
          [
            'Oldest pending',
            look.oldest === null ? (
              'none'
            ) : (
              <a href={href({ view: 'key', pipeline: name, key: look.oldest.key })}>
                <KeyText text={look.oldest.key} />, {seconds(look.oldest.age)}
              </a>
            ),
          ],
          ['Keys parked', count(report.parkedKeys)],
        ]}
      />
    </Panel>
  );
}

function CurrentState({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { state, look } = pipeline;
  return (
    <Panel title="Current state">
      <Facts
        facts={[
          ['This process', <StateBadge state={state} />],
          ['Epoch', pipeline.epoch === null || pipeline.owned === false ? '–' : String(pipeline.epoch)],
          ['Source', `${pipeline.source}${look.source === null ? '' : `, ${look.source.state}`}`],
          ['Circuit breaker', look.breaker?.state ?? '–'],
          ['Events succeeded', count(look.succeeded)],
          ['Events parked or skipped', count(look.parkedEvents + look.skippedEvents)],
          ['Live keys', count(look.strands)],
          ['Handlers running', count(look.running)],
          ['Unsettled events', `${count(look.unsettled)} of ${count(pipeline.window.events)}`],
          ['Unsettled size', `${bytes(look.bytes)} of ${bytes(pipeline.window.bytes)}`],
          [
            'Window used',
            percent(Math.max(look.unsettled / pipeline.window.events, look.bytes / pipeline.window.bytes)),
          ],
          ['Settled, not saved', count(look.unsaved)],
          ['Watermark age', look.watermarkAge === null ? '–' : seconds(look.watermarkAge)],
          ['Keys in backoff', count(look.backoff + (look.retryingStored ?? 0))],
          ['Keys held', count(look.held + look.heldReleased)],
          ['Reconnects', count(look.source?.reconnects)],
          ['Offset store', pipeline.offsets],
        ]}
      />
    </Panel>
  );
}
