import type { JSX } from 'preact';
import type { KeyResponse, PipelineResponse } from '@strandline/admin';
import { get, pipelinePath } from '../api/client.ts';
import { blockedText } from '../attention/attention.ts';
import { StateBadge } from '../components/badge.tsx';
import { HoldButton, KeyActions, RetryButton, RetryStoredButton } from '../components/key-actions.tsx';
import { KeyAnswers } from '../components/key-answers.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { Facts, Loading, Panel } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { UntrustedText, KeyText } from '../components/text.tsx';
import { DEFAULT_FILTER, href } from '../routing/route.ts';
import { now, snapshots } from '../state/live.ts';
import { usePolled } from '../state/polled.ts';
import { amount, count } from '../text/numbers.ts';
import { ago, clock, due, span } from '../text/times.ts';
import { visible } from '../text/visible.ts';
import { Consumers } from './consumers.tsx';
import { Happenings } from './happenings.tsx';
import { Timeline } from './timeline.tsx';

export function KeyView({
  pipeline,
  name,
}: {
  readonly pipeline: PipelineResponse;
  readonly name: string;
}): JSX.Element {
  const { data, problem } = usePolled(`key ${pipeline.name} ${name}`, (signal) =>
    get<KeyResponse>(pipelinePath(pipeline.name, '/key'), { key: name }, signal),
  );
  const waits =
    data?.waitingLetters ?? (data?.letters ?? []).filter(({ state }) => state === 'waiting').length;
  return (
    <>
      <PageTitle
        title={`Key ${visible(name, 60)}`}
        tools={data !== null && <Tools pipeline={pipeline.name} data={data} letters={waits} />}
      >
        <span class="dim">Key</span> <KeyText text={name} whole={name.length <= 400} />
      </PageTitle>
      <ProblemBox problem={problem} />
      <Loading data={data} problem={problem} />
      {data !== null && <KeyDetails pipeline={pipeline.name} data={data} letters={waits} />}
      {(snapshots.value ?? []).filter(({ history }) => history).length > 1 && <Consumers name={name} />}
      {data !== null && <Timeline pipeline={pipeline} data={data} />}
      {data !== null && (
        <Panel title="Failures and operator actions">
          <Happenings data={data} />
        </Panel>
      )}
    </>
  );
}

interface KeyProps {
  readonly pipeline: string;
  readonly data: KeyResponse;
  readonly letters: number;
}

function Tools({ pipeline, data, letters }: KeyProps): JSX.Element {
  const { key, strand, held, wait, parked } = data;
  // The events of a key that has only overflowed wait for its hold or its next attempt, and that button would change neither.
  const needsNoRetry = parked?.overflowing === true;
  return (
    <>
      {strand === null && wait?.commands?.[0]?.args[0] === 'retry-all' && (
        <RetryButton pipeline={pipeline} name={key} strand={null} />
      )}
      {letters > 0 && !needsNoRetry && <RetryStoredButton pipeline={pipeline} name={key} />}
      {strand === null ? (
        <HoldButton pipeline={pipeline} name={key} held={held !== null} />
      ) : (
        <KeyActions pipeline={pipeline} strand={strand} held={held !== null} />
      )}
    </>
  );
}

function KeyDetails({ pipeline, data, letters }: KeyProps): JSX.Element {
  const { key, owned, strand, parked, held, paused, lettersError, wait } = data;
  const holdsUp = strand === null ? null : blockedText(strand);
  return (
    <>
      {wait !== null && (
        <Panel title={`This key is ${wait.state}`}>
          <KeyAnswers wait={wait} />
        </Panel>
      )}
      {!owned && (
        <p class="notice-line">
          Only the owner of the pipeline, or of this key’s partition, knows the live state. It has not
          answered at this address.
        </p>
      )}
      {paused !== null && (
        <p class="notice-line">
          The whole pipeline was paused by{' '}
          <UntrustedText text={`${paused.by}${paused.note === '' ? '' : `: ${paused.note}`}`} />
        </p>
      )}
      {lettersError !== null && (
        <p class="notice-line">The dead-letter table is unreachable: {lettersError.message}</p>
      )}
      <Panel title="Current state">
        <Facts
          facts={[
            ['State', <StateBadge state={wait?.state ?? strand?.state ?? (owned ? 'idle' : 'unknown')} />],
            [
              'Held by',
              held === null ? (
                'nobody'
              ) : (
                <UntrustedText
                  text={`${held.by}, ${ago(held.at, now.value)}${held.note === '' ? '' : `: ${held.note}`}`}
                />
              ),
            ],
            ['Queued events', owned ? count(strand?.depth ?? 0) : 'unknown'],
            ['Waiting dead letters', lettersError === null ? count(letters) : 'unknown'],
            ...(parked === null
              ? []
              : [
                  [
                    'Dead letters not yet stored',
                    `${count(parked.notStored)}${parked.full ? ' (limit reached)' : ''}`,
                  ] as const,
                ]),
            ...(strand === null
              ? []
              : ([
                  ['First event committed', ago(strand.head.committedAt, now.value)],
                  ['Attempts', count(strand.attempts)],
                  ['Failing since', clock(strand.firstFailedAt)],
                  ['Next retry', due(strand.nextTryAt, now.value)],
                  [
                    'Handler running for',
                    strand.turn === null
                      ? '–'
                      : `${span(strand.turn.runningFor)}, ${amount(strand.turn.events, 'event')}`,
                  ],
                  ['Blocks', holdsUp ?? 'nothing'],
                ] as const)),
          ]}
        />
      </Panel>
      {letters > 0 && (
        <p>
          <a href={href({ view: 'letters', pipeline, filter: { ...DEFAULT_FILTER, key } })}>
            View dead letters and payloads
          </a>
        </p>
      )}
    </>
  );
}
