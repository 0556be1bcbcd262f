import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { BookmarkResponse, PipelineResponse, ReplayResponse } from '@strandline/admin';
import { createBookmark, deleteBookmark, stopReplay } from '../actions/replays.ts';
import { get, pipelinePath } from '../api/client.ts';
import { StateBadge } from '../components/badge.tsx';
import { Button, ChangeButton } from '../components/button.tsx';
import { Field } from '../components/field.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Panel } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { UntrustedText } from '../components/text.tsx';
import { now, readOnly } from '../state/live.ts';
import { usePolled } from '../state/polled.ts';
import { withButtons } from '../text/buttons.ts';
import { amount, bytes, count, percent, rate } from '../text/numbers.ts';
import { inboxText, keysText } from '../text/replay-plan.ts';
import { ago, clock, span } from '../text/times.ts';
import { RebuildForm } from './rebuild-form.tsx';
import { ReplayForm } from './replay-form.tsx';

const LISTED_KEYS = 10;

export function ReplaysView({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { name } = pipeline;
  const bookmarks = usePolled(
    `bookmarks ${name}`,
    (signal) => get<{ bookmarks: readonly BookmarkResponse[] }>(pipelinePath(name, '/bookmarks'), {}, signal),
    5_000,
  );
  const replays = usePolled(
    `replays ${name}`,
    (signal) => get<{ replays: readonly ReplayResponse[] }>(pipelinePath(name, '/replays'), {}, signal),
    1_000,
  );
  const [from, setFrom] = useState<{ readonly name: string } | null>(null);
  const known = bookmarks.data?.bookmarks ?? [];
  // A dry run has only made a plan, which its dialog has shown.
  const runs = replays.data?.replays.filter(({ dryRun }) => !dryRun);
  return (
    <>
      <PageTitle title="Bookmarks and replays" />
      <Panel title="Replays">
        <ProblemBox problem={replays.problem} />
        {runs?.length === 0 && <EmptyState>No replays have been started through this process.</EmptyState>}
        <ul class="replays">
          {(runs ?? []).map((replay) => (
            <ReplayRow key={replay.name} pipeline={name} replay={replay} />
          ))}
        </ul>
      </Panel>
      <Panel title="Bookmarks">
        <ProblemBox problem={bookmarks.problem} />
        <NewBookmark pipeline={name} onMade={bookmarks.refresh} />
        {bookmarks.data !== null && known.length === 0 && (
          <EmptyState>
            No bookmarks. Create one before a risky change, so that you can replay from it.
          </EmptyState>
        )}
        {known.length > 0 && (
          <div class="table-box">
            <table>
              <caption class="unseen">Bookmarks</caption>
              <thead>
                <tr>
                  <th>Name</th>
                  <th>Created</th>
                  <th class="number">Log since</th>
                  <th>Usable</th>
                  <th class="wide">Position</th>
                  <th>
                    <span class="unseen">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {known.map((bookmark) => (
                  <tr key={bookmark.name}>
                    <td>
                      <UntrustedText text={bookmark.name} />
                    </td>
                    <td data-label="Created" title={clock(bookmark.createdAt)}>
                      {ago(bookmark.createdAt, now.value)}
                    </td>
                    <td class="number" data-label="Log since">
                      {bytes(bookmark.bytes)}
                    </td>
                    <td data-label="Usable">
                      {bookmark.reachable === null ? '–' : bookmark.reachable ? 'yes' : 'no'}
                    </td>
                    <td data-label="Position" class="wide position">
                      <code>{bookmark.position}</code>
                    </td>
                    <td>
                      <span class="tools">
                        <ChangeButton
                          kind="main"
                          label={`Replay from ${bookmark.name}`}
                          onPress={() => {
                            setFrom({ name: bookmark.name });
                            document.getElementById('replay-form')?.scrollIntoView();
                          }}
                        >
                          Replay from here
                        </ChangeButton>
                        <ChangeButton
                          label={`Delete ${bookmark.name}`}
                          onPress={() => deleteBookmark(name, bookmark).then(bookmarks.refresh)}
                        >
                          Delete
                        </ChangeButton>
                      </span>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </Panel>
      {!readOnly.value && <RebuildForm pipeline={name} />}
      {!readOnly.value && (
        <ReplayForm pipeline={name} bookmarks={known} bookmark={from} onStarted={replays.refresh} />
      )}
    </>
  );
}

function ReplayRow({
  pipeline,
  replay,
}: {
  readonly pipeline: string;
  readonly replay: ReplayResponse;
}): JSX.Element {
  const {
    name,
    mode,
    selection,
    state,
    events,
    plannedEvents,
    skipped,
    passedOver,
    inbox,
    heldKeys,
    omissions,
    warnings = [],
    incompleteKeys = [],
    unsettledKeys = [],
    tableOrder,
    retries,
    progress,
    rate: speed,
    remaining,
    duration,
    error,
    failure,
  } = replay;
  const share = progress === null ? '' : `, ${percent(progress)} of the keys`;
  const handled =
    state !== 'completed' && plannedEvents !== undefined && events <= plannedEvents
      ? `${count(events)} of ${amount(plannedEvents, 'event')}`
      : `${amount(events, 'event')}${state === 'completed' || plannedEvents !== undefined ? '' : share}`;
  return (
    <li>
      <p>
        <strong>{name}</strong> <StateBadge state={state} />{' '}
        <UntrustedText text={`${mode} of ${keysText(selection?.keys ?? null, selection?.count ?? 0)}`} />
      </p>
      <progress
        aria-label={`Progress of ${name}`}
        max={1}
        value={progress ?? (state === 'running' ? undefined : 0)}
      />
      <p class="dim">
        {handled}, {count(skipped)} filtered out, {count(retries)} retried, {rate(speed)}/s
        {remaining !== null && state === 'running' && `, ${span(remaining)} remaining`}, {span(duration)}
        {state === 'running' && ' so far'}
      </p>
      {inbox !== undefined && <p class="dim">{inboxText(inbox)}</p>}
      {passedOver > 0 && (
        <p class="dim">{amount(passedOver, 'event')} passed over: skipped live, and failed again.</p>
      )}
      {state === 'running' && heldKeys > 0 && (
        <p class="why">Waiting for {amount(heldKeys, 'key')} held by an operator.</p>
      )}
      {tableOrder !== null && (
        <p class="dim">
          Order of the rows from the table: <UntrustedText text={tableOrder} />
        </p>
      )}
      {omissions.length > 0 && (
        <p class="why">
          This replay is incomplete. <UntrustedText text={omissions.join(' ')} />
        </p>
      )}
      {warnings.map((warning) => (
        <p class="why" key={warning}>
          <UntrustedText text={warning} />
        </p>
      ))}
      {incompleteKeys.slice(0, LISTED_KEYS).map(({ key, reason }) => (
        <p class="why" key={key}>
          <UntrustedText text={`Key ${key} is incomplete. ${reason}`} />
        </p>
      ))}
      {unsettledKeys.length > 0 && (
        <p class="why">
          Rebuilt up to an event that has failed:{' '}
          <UntrustedText text={unsettledKeys.slice(0, LISTED_KEYS).join(', ')} />
        </p>
      )}
      {failure !== undefined && (
        <p class="why">
          <UntrustedText text={`${failure.key === null ? '' : `Key ${failure.key}: `}${failure.message}`} />
        </p>
      )}
      {error !== null && (
        <p class="why">
          <UntrustedText text={`${error.problem} ${withButtons(error.remedy, error.commands)}`} />
        </p>
      )}
      {state === 'running' && (
        <ChangeButton label={`Stop ${name}`} onPress={() => stopReplay(pipeline, replay)}>
          Stop
        </ChangeButton>
      )}
    </li>
  );
}

function NewBookmark({
  pipeline,
  onMade,
}: {
  readonly pipeline: string;
  readonly onMade: () => void;
}): JSX.Element {
  const [name, setName] = useState('');
  const make = async (): Promise<void> => {
    if (name.trim() === '') return;
    if (await createBookmark(pipeline, name.trim(), null)) setName('');
    onMade();
  };
  return (
    <form
      class="filters single"
      onSubmit={(event) => {
        event.preventDefault();
        if (!readOnly.value) void make();
      }}
    >
      <Field
        label="Bookmark name (marks the current end of the log)"
        value={name}
        onInput={setName}
        maxLength={100}
      />
      <Button kind="main" disabled={name.trim() === '' || readOnly.value} onPress={make}>
        Create bookmark
      </Button>
    </form>
  );
}
