import type { JSX } from 'preact';
import type { PipelineResponse, StuckKeysResponse, PipelineDetailsResponse } from '@strandline/admin';
import { pausePipeline, resumePipeline } from '../actions/pipelines.ts';
import { get, pipelinePath } from '../api/client.ts';
import { hasOutage, verdictOf } from '../attention/attention.ts';
import { StateBadge } from '../components/badge.tsx';
import { ChangeButton } from '../components/button.tsx';
import { ConcernList, StuckKeyList } from '../components/concern-list.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { Facts, Panel } from '../components/panel.tsx';
import { KeyText, UntrustedText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { usePolled } from '../state/polled.ts';
import { bytes, count, percent } from '../text/numbers.ts';
import { seconds } from '../text/times.ts';
import { visible } from '../text/visible.ts';
import { ErrorGroups } from './error-groups.tsx';
import { EventTypes } from './event-types.tsx';
import { Groups } from './groups.tsx';
import { OverviewCharts } from './overview-charts.tsx';

/** The first view of a pipeline: its status, its problems with their causes and actions, and recent charts. */
export function OverviewView({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { name, state, look } = pipeline;
  const { data: stuck } = usePolled(`stuck ${name}`, (signal) =>
    get<StuckKeysResponse>(pipelinePath(name, '/stuck-keys'), {}, signal),
  );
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
      {state === 'standby' && <OwnerLine pipeline={name} />}
      {pipeline.rootCauses.length > 0 && (
        <Panel title="Problems">
          <ConcernList pipeline={pipeline} />
        </Panel>
      )}
      {stuck !== null && stuck.keys.length > 0 && (
        <Panel title="Stuck keys">
          <StuckKeyList pipeline={name} stuck={stuck} />
        </Panel>
      )}
      <ErrorGroups pipeline={name} isOutage={hasOutage(pipeline)} />
      <OverviewCharts pipeline={name} />
      <Groups groups={look.groups} />
      <EventTypes types={look.types} />
      <Panel title="Current state">
        <Facts
          facts={[
            ['State', <StateBadge state={state} />],
            ['Epoch', pipeline.epoch === null ? '–' : String(pipeline.epoch)],
            ['Source', `${pipeline.source}${look.source === null ? '' : `, ${look.source.state}`}`],
            ['Unread log', bytes(look.source?.lagBytes)],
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
            ['Keys in backoff', count(look.backoff)],
            ['Keys held', count(look.held)],
            ['Keys parked', count(pipeline.health.parkedKeys)],
            ['Reconnects', count(look.source?.reconnects)],
            ['Offset store', pipeline.offsets],
            [
              'Oldest unsettled',
              look.oldest === null ? (
                'none'
              ) : (
                <a href={href({ view: 'key', pipeline: name, key: look.oldest.key })}>
                  <KeyText text={look.oldest.key} /> {seconds(look.oldest.age)}
                </a>
              ),
            ],
          ]}
        />
      </Panel>
    </>
  );
}

/** Names the owner on a standby's overview, because only the owner's console shows live keys. */
function OwnerLine({ pipeline }: { readonly pipeline: string }): JSX.Element | null {
  const { data } = usePolled(`details ${pipeline}`, (signal) =>
    get<PipelineDetailsResponse>(pipelinePath(pipeline), {}, signal),
  );
  if (data === null) return null;
  const owner = data.instances.find(({ state }) => state === 'running');
  return (
    <p class="notice-line">
      {owner === undefined ? (
        'No process reports owning the pipeline.'
      ) : (
        <UntrustedText
          text={`The owner is process ${String(owner.pid)} on ${owner.host}. Open its console to see live keys.`}
        />
      )}
    </p>
  );
}
