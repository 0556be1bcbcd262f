import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { PipelineResponse, StrandResponse, StrandListResponse } from '@strandline/admin';
import { holdKey, parkHead, releaseKey, retryHead, retryHeads } from '../actions/keys.ts';
import { get, pipelinePath, type Query } from '../api/client.ts';
import { blockedText } from '../attention/attention.ts';
import { StateBadge } from '../components/badge.tsx';
import { Button, ChangeButton } from '../components/button.tsx';
import { Field } from '../components/field.tsx';
import { AdvisedButton, RETRIABLE } from '../components/key-actions.tsx';
import { KeyAnswers } from '../components/key-answers.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Loading } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { KeyText } from '../components/text.tsx';
import { DEFAULT_FILTER, href, KEY_LISTS, type KeyList, type Route } from '../routing/route.ts';
import { useCursor } from '../keyboard/cursor.ts';
import { readOnly } from '../state/live.ts';
import { go, replaceRoute } from '../routing/current-route.ts';
import { usePolled } from '../state/polled.ts';
import { amount, count } from '../text/numbers.ts';
import { span } from '../text/times.ts';

const LISTS: Readonly<
  Record<KeyList, { readonly title: string; readonly query: Query; readonly none: string }>
> = {
  oldest: { title: 'Oldest', query: { sort: 'age' }, none: 'No keys have pending events.' },
  failing: { title: 'Failing', query: { sort: 'failing' }, none: 'No keys are failing.' },
  slowest: { title: 'Slowest', query: { sort: 'slowest' }, none: 'No handlers are running.' },
  busiest: { title: 'Busiest', query: { sort: 'depth' }, none: 'No keys have pending events.' },
  stuck: { title: 'Hung', query: { state: 'stuck' }, none: 'No handlers have exceeded handlerTimeout.' },
  held: { title: 'Held', query: { state: 'held' }, none: 'No held keys have pending events.' },
};

/** The initial number of rows, and the API's limit. Keys beyond the limit are found by searching. */
const PAGE = 100;
const MAX_ROWS = 1_000;
/** The poll interval grows with the number of rows, because rendering a thousand takes about 100 ms. */
const POLL_INTERVAL = 2_000;
const INTERVAL_PER_ROW = 4;

const NONE: readonly StrandResponse[] = [];

export function KeysView({
  pipeline,
  route,
}: {
  readonly pipeline: PipelineResponse;
  readonly route: Route & { view: 'keys' };
}): JSX.Element {
  const { list, search } = route;
  const { name } = pipeline;
  const [limit, setLimit] = useState(PAGE);
  const query = { ...LISTS[list].query, search, limit };
  const { data, problem } = usePolled(
    `strands ${name} ${JSON.stringify({ ...query, limit: 0 })}`,
    (signal) => get<StrandListResponse>(pipelinePath(name, '/strands'), query, signal),
    POLL_INTERVAL + INTERVAL_PER_ROW * (limit - PAGE),
  );
  const strands = data?.strands ?? NONE;
  const headOf = ({ key, head }: StrandResponse) => ({ pipeline: name, key, position: head.position });
  const retriable = strands.filter(({ state }) => RETRIABLE.includes(state));
  const chosen = useCursor(strands, ({ key }) => key, {
    Enter: ({ key }) => {
      go({ view: 'key', pipeline: name, key });
    },
    ...(readOnly.value
      ? {}
      : {
          r: (strand: StrandResponse) => RETRIABLE.includes(strand.state) && retryHead(headOf(strand)),
          p: (strand: StrandResponse) => parkHead(headOf(strand)),
          h: (strand: StrandResponse) => (strand.held ? releaseKey(headOf(strand)) : holdKey(headOf(strand))),
        }),
  });
  return (
    <>
      <PageTitle
        title="Keys"
        tools={
          list === 'failing' &&
          retriable.length > 0 && (
            <ChangeButton onPress={() => retryHeads(name, retriable.map(headOf))}>
              Retry {amount(retriable.length, 'listed key')}
            </ChangeButton>
          )
        }
      />
      <nav class="tabs" aria-label="Key lists">
        {KEY_LISTS.map((one) => (
          <a key={one} href={href({ ...route, list: one })} aria-current={one === list ? 'page' : undefined}>
            {LISTS[one].title}
          </a>
        ))}
        <a href={href({ view: 'letters', pipeline: name, filter: DEFAULT_FILTER })}>Dead letters</a>
      </nav>
      <form
        class="filters single"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          if (search !== '') go({ view: 'key', pipeline: name, key: search });
        }}
      >
        <Field
          label="Search keys (Enter opens an exact match)"
          type="search"
          isSearch
          value={search}
          onInput={(text) => {
            replaceRoute({ ...route, search: text });
          }}
        />
      </form>
      <ProblemBox problem={problem} />
      <Loading data={data} problem={problem} />
      {data !== null && (
        <p class="dim" aria-live="polite">
          {amount(data.live, 'key')} with pending events; {count(strands.length)} shown
          {data.next !== null && strands.length >= MAX_ROWS && '. Search to find the rest.'}
        </p>
      )}
      {data !== null && strands.length === 0 && (
        <EmptyState>
          {search === ''
            ? LISTS[list].none
            : 'No key with pending events matches. Press Enter to look up this exact key’s dead letters and holds.'}
        </EmptyState>
      )}
      {strands.length > 0 && (
        <Table pipeline={name} title={LISTS[list].title} strands={strands} chosen={chosen} />
      )}
      {data !== null && data.next !== null && strands.length < MAX_ROWS && (
        <Button
          onPress={() => {
            setLimit(Math.min(MAX_ROWS, limit + PAGE * 2));
          }}
        >
          Show more
        </Button>
      )}
    </>
  );
}

/** Memoised, so that it renders when the strands change and not on every snapshot of the pipeline. */
function Table({
  pipeline,
  title,
  strands,
  chosen,
}: {
  readonly pipeline: string;
  readonly title: string;
  readonly strands: readonly StrandResponse[];
  readonly chosen: string | null;
}): JSX.Element {
  return useMemo(
    () => (
      <div class="table-box">
        <table class="rows keys">
          <caption class="unseen">{title} keys</caption>
          <thead>
            <tr>
              <th>Key</th>
              <th>State</th>
              <th class="number">Events</th>
              <th class="number">Oldest event</th>
              <th>Details</th>
            </tr>
          </thead>
          <tbody>
            {strands.map((strand) => (
              <Row key={strand.key} pipeline={pipeline} strand={strand} chosen={strand.key === chosen} />
            ))}
          </tbody>
        </table>
      </div>
    ),
    [pipeline, title, strands, chosen],
  );
}

/** Memoised, so that moving the cursor renders only the two affected rows. */
function Row({
  pipeline,
  strand,
  chosen,
}: {
  readonly pipeline: string;
  readonly strand: StrandResponse;
  readonly chosen: boolean;
}): JSX.Element {
  const { key, state, depth, age, wait } = strand;
  return useMemo(
    () => (
      <tr data-row={key} class={chosen ? 'chosen' : ''} aria-selected={chosen}>
        <td class="wide">
          <a href={href({ view: 'key', pipeline, key })}>
            <KeyText text={key} />
          </a>
          {wait && (
            <div>
              <AdvisedButton pipeline={pipeline} name={key} strand={strand} wait={wait} />
            </div>
          )}
        </td>
        <td>
          <StateBadge state={wait?.state ?? state} />
        </td>
        <td class="number" data-label="Events">
          {count(depth)}
        </td>
        <td class="number" data-label="Age of first">
          {span(age)}
        </td>
        <td class="wide">
          <StrandDetails strand={strand} />
        </td>
      </tr>
    ),
    [pipeline, strand, chosen],
  );
}

function StrandDetails({ strand }: { readonly strand: StrandResponse }): JSX.Element {
  const { turn, wait = null } = strand;
  const holdsUp = strand.holdsUp.watermark === null ? null : blockedText(strand);
  return (
    <>
      {wait !== null && <KeyAnswers wait={wait} />}
      {turn !== null && <span> Running for {span(turn.runningFor)}.</span>}
      {holdsUp !== null && <span class="dim"> Blocks {holdsUp}.</span>}
    </>
  );
}
