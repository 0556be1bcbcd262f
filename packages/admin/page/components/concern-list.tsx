import type { JSX } from 'preact';
import type { PipelineResponse } from '@strandline/admin';
import { retryAll } from '../actions/pipelines.ts';
import { concernsOf, type Concern } from '../attention/attention.ts';
import { DEFAULT_FILTER, href, type Route } from '../routing/route.ts';
import { StateBadge, toneOf } from './badge.tsx';
import { ChangeButton } from './button.tsx';
import { UntrustedText } from './text.tsx';

/** A pipeline's problems without their consequences. `codes` adds what an alert may have matched. */
export function ConcernList({
  pipeline,
  codes = false,
}: {
  readonly pipeline: PipelineResponse;
  readonly codes?: boolean;
}): JSX.Element {
  const { name } = pipeline;
  return (
    <ul class="concerns">
      {concernsOf(pipeline).map(({ severity, what, why, next, leadsTo, ...concern }, at) => (
        <li key={at} class={toneOf(severity)}>
          <div class="concern-text">
            <p>
              <StateBadge state={severity} /> <UntrustedText text={what} />
            </p>
            {why !== null && (
              <p class="why cause" title={why}>
                <UntrustedText text={`Cause: ${why}`} />
              </p>
            )}
            <p>
              <UntrustedText text={next} />
            </p>
            {codes && <code class="dim">{concern.codes.join(', ')}</code>}
          </div>
          <span class="tools">
            {concern.retriesAll && <ChangeButton onPress={() => retryAll(name)}>Retry all</ChangeButton>}
            {leadsTo !== null && (
              <a class="button plain" href={href(routeOf(name, leadsTo))} aria-label={`View: ${what}`}>
                View
              </a>
            )}
          </span>
        </li>
      ))}
    </ul>
  );
}

function routeOf(pipeline: string, view: NonNullable<Concern['leadsTo']>): Route {
  if (view === 'letters') return { view, pipeline, filter: DEFAULT_FILTER };
  return view === 'health' ? { view, pipeline } : { view: 'keys', pipeline, list: view, search: '' };
}
