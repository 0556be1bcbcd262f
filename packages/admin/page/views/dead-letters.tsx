import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { DeadLetterResponse, DeadLetterCountsResponse, PipelineResponse } from '@strandline/admin';
import {
  discardDeadLetters,
  exportDeadLetters,
  retryDeadLetters,
  retrySkipped,
  skipDeadLetters,
  type ExpectedHeads,
  type DeadLetterQuery,
} from '../actions/dead-letters.ts';
import { get, pipelinePath } from '../api/client.ts';
import { Button, ChangeButton } from '../components/button.tsx';
import { Choice, Field } from '../components/field.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Loading } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { LETTER_STATES, type DeadLetterFilterForm, type Route } from '../routing/route.ts';
import { replaceRoute } from '../routing/current-route.ts';
import { usePolled } from '../state/polled.ts';
import { amount, count } from '../text/numbers.ts';
import { DeadLetterRow } from './dead-letter-row.tsx';

const PAGE = 100;
const MAX_ROWS = 1_000;

interface DeadLetterPage {
  readonly letters: readonly DeadLetterResponse[];
  readonly counts: DeadLetterCountsResponse;
}

export function DeadLettersView({
  pipeline,
  route,
}: {
  readonly pipeline: PipelineResponse;
  readonly route: Route & { view: 'letters' };
}): JSX.Element {
  const { name } = pipeline;
  const { filter } = route;
  const [limit, setLimit] = useState(PAGE);
  const [chosen, choose] = useState<ReadonlySet<string>>(new Set());
  const about = JSON.stringify(filter);
  useEffect(() => {
    choose(new Set());
    setLimit(PAGE);
  }, [name, about]);
  const query = queryOfFilter(filter);
  const { data, problem } = usePolled(`letters ${name} ${about}`, (signal) =>
    loadLetters(name, query, limit, signal),
  );
  const letters = data?.letters ?? [];
  const keys = [...new Set(letters.map(({ event }) => event.key))];
  const chosenKeys = keys.filter((key) => chosen.has(key));
  // A key that has left the list must not come back selected, with dead letters that nobody chose.
  useEffect(() => {
    if (chosenKeys.length < chosen.size) choose(new Set(chosenKeys));
  }, [data]);
  const { key: _key, ...narrowing } = query;
  const ofChosen = { ...narrowing, keys: chosenKeys };
  const heads = headsOf(chosenKeys, letters);
  const isResolved = filter.state === 'handled' || filter.state === 'discarded';
  const set = (change: Partial<DeadLetterFilterForm>): void => {
    replaceRoute({ ...route, filter: { ...filter, ...change } });
  };
  const clear = (): void => {
    choose(new Set());
  };
  const toggle = (key: string): void => {
    const next = new Set(chosen);
    if (!next.delete(key)) next.add(key);
    choose(next);
  };
  return (
    <>
      <PageTitle
        title="Dead letters"
        tools={
          <>
            <Button disabled={letters.length === 0} onPress={() => exportDeadLetters(name, query)}>
              Export
            </Button>
            {filter.group !== '' && isAll({ ...filter, group: '' }) && (
              <ChangeButton
                kind="danger"
                disabled={letters.length === 0 || isResolved}
                onPress={() => discardDeadLetters(name, query, clear)}
              >
                Discard the group’s dead letters
              </ChangeButton>
            )}
            {filter.state === 'waiting' && (
              <ChangeButton
                disabled={letters.length === 0}
                onPress={() => retryDeadLetters(name, query).then(clear)}
              >
                {isAll(filter) ? 'Retry all' : 'Retry matching'}
              </ChangeButton>
            )}
          </>
        }
      />
      {data !== null && (
        <p class="dim" aria-live="polite">
          {amount(data.counts.waiting, 'dead letter waiting', 'dead letters waiting')} in{' '}
          {amount(data.counts.keys, 'key')}, {amount(data.counts.skipped, 'skipped event')} to review.
        </p>
      )}
      <form
        class="filters"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
        }}
      >
        <Field
          label="Key (exact)"
          value={filter.key}
          onInput={(key) => {
            set({ key });
          }}
        />
        {pipeline.groups === true && (
          <Field
            label="Group (exact)"
            value={filter.group}
            onInput={(group) => {
              set({ group });
            }}
          />
        )}
        <Field
          label="Type (exact)"
          value={filter.type}
          onInput={(type) => {
            set({ type });
          }}
        />
        <Field
          label="Error contains"
          type="search"
          isSearch
          value={filter.error}
          onInput={(error) => {
            set({ error });
          }}
        />
        <Field
          label="Minimum age (minutes)"
          value={filter.age}
          onInput={(age) => {
            set({ age: age.replace(/\D/g, '') });
          }}
        />
        <Choice
          label="State"
          value={filter.state}
          options={LETTER_STATES.map(
            (state) => [state, state === 'unresolved' ? 'unresolved (waiting or skipped)' : state] as const,
          )}
          onChange={(state) => {
            set({ state });
          }}
        />
      </form>
      <ProblemBox problem={problem} />
      <Loading data={data} problem={problem} />
      {chosenKeys.length > 0 && (
        <div class="bulk" role="group" aria-label="Actions for the selected keys">
          <strong>{amount(chosenKeys.length, 'key')} selected</strong>
          {filter.state === 'skipped' ? (
            <ChangeButton onPress={() => retrySkipped(name, ofChosen, clear)}>
              Retry skipped events
            </ChangeButton>
          ) : (
            <ChangeButton
              kind="main"
              disabled={isResolved}
              onPress={() => retryDeadLetters(name, ofChosen).then(clear)}
            >
              Retry
            </ChangeButton>
          )}
          <ChangeButton disabled={heads.size === 0} onPress={() => skipDeadLetters(name, heads, clear)}>
            Skip first dead letter
          </ChangeButton>
          <ChangeButton
            kind="danger"
            disabled={isResolved}
            onPress={() => discardDeadLetters(name, ofChosen, clear)}
          >
            Discard all dead letters
          </ChangeButton>
          <Button onPress={clear}>Clear selection</Button>
          {Object.keys(narrowing).length > 0 && (
            <span class="dim">A discard takes only those that match the filter.</span>
          )}
        </div>
      )}
      {data !== null && letters.length === 0 && (
        <EmptyState>{isAll(filter) ? 'No dead letters.' : 'No dead letters match the filter.'}</EmptyState>
      )}
      {letters.length > 0 && (
        <div class="table-box">
          <table class="rows letters">
            <caption class="unseen">
              Dead letters, oldest first. Selecting one selects all of its key that match the filter.
            </caption>
            <thead>
              <tr>
                <th>
                  <input
                    type="checkbox"
                    aria-label="Select all listed keys"
                    checked={chosenKeys.length === keys.length}
                    onChange={() => {
                      choose(chosenKeys.length === keys.length ? new Set() : new Set(keys));
                    }}
                  />
                </th>
                <th class="wide">Key</th>
                <th>Event</th>
                <th>Reason</th>
                <th>Stored</th>
                <th class="wide">Error</th>
              </tr>
            </thead>
            <tbody>
              {letters.map((letter) => (
                <DeadLetterRow
                  key={letter.id}
                  pipeline={name}
                  letter={letter}
                  chosen={chosen.has(letter.event.key)}
                  onChoose={toggle}
                />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {letters.length >= limit && letters.length < MAX_ROWS && (
        <Button
          onPress={() => {
            setLimit(Math.min(MAX_ROWS, limit + PAGE * 2));
          }}
        >
          Show more
        </Button>
      )}
      {letters.length >= MAX_ROWS && (
        <p class="dim">The first {count(MAX_ROWS)} are listed. Narrow the filter to see the rest.</p>
      )}
    </>
  );
}

async function loadLetters(
  pipeline: string,
  query: Omit<DeadLetterQuery, 'all' | 'keys'>,
  limit: number,
  signal: AbortSignal,
): Promise<DeadLetterPage> {
  const load = (state: string | undefined): Promise<DeadLetterPage> =>
    get(pipelinePath(pipeline, '/letters'), { ...query, state, limit }, signal);
  if (query.state !== undefined) return load(query.state);
  const [waiting, skipped] = await Promise.all([load('waiting'), load('skipped')]);
  const letters = [...waiting.letters, ...skipped.letters].sort((a, b) => Number(a.id) - Number(b.id));
  return { ...waiting, letters: letters.slice(0, limit) };
}

function isAll({ key, group, type, error, age }: DeadLetterFilterForm): boolean {
  return key === '' && group === '' && type === '' && error === '' && age === '';
}

function queryOfFilter({
  key,
  group,
  type,
  error,
  state,
  age,
}: DeadLetterFilterForm): Omit<DeadLetterQuery, 'all' | 'keys'> {
  return {
    ...(key === '' ? {} : { key }),
    ...(group === '' ? {} : { group }),
    ...(type === '' ? {} : { type }),
    ...(error === '' ? {} : { error }),
    ...(age === '' ? {} : { olderThan: Number(age) * 60_000 }),
    ...(state === 'unresolved' ? {} : { state }),
  };
}

/**
 * Finds the first listed waiting dead letter of each key by sequence number. The list is in storage order, which can differ.
 */
function headsOf(keys: readonly string[], letters: readonly DeadLetterResponse[]): ExpectedHeads {
  const chosen = new Set(keys);
  const waiting = letters.filter(({ event, state }) => state === 'waiting' && chosen.has(event.key));
  const heads = new Map<string, string>();
  for (const { event, id } of waiting.sort((a, b) => a.place - b.place))
    if (!heads.has(event.key)) heads.set(event.key, id);
  return heads;
}
