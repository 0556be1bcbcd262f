import type { JSX } from 'preact';
import type { KeyResponse } from '@strandline/admin';
import { StateBadge } from '../components/badge.tsx';
import { ErrorChange } from '../components/error-change.tsx';
import { EmptyState } from '../components/panel.tsx';
import { UntrustedText } from '../components/text.tsx';
import { clock } from '../text/times.ts';
import { mergeAttempts, timelineOf } from './timeline-entries.ts';

/** A key's failures, dead letters and operator actions, newest first. Successes are not recorded. */
export function Happenings({ data }: { readonly data: KeyResponse }): JSX.Element {
  const entries = mergeAttempts(timelineOf(data));
  if (entries.length === 0)
    return <EmptyState>{data.owned ? 'None lately.' : 'Only the owner knows the recent ones.'}</EmptyState>;
  return (
    <ol class="timeline">
      {entries.map((entry, at) => (
        <li key={`${entry.at} ${entry.what} ${String(at)}`}>
          <time dateTime={entry.at}>{clock(entry.at)}</time>
          <StateBadge state={entry.what} /> <UntrustedText text={entry.text} />
          {entry.error !== null && (
            <ErrorChange
              error={entry.error}
              before={entries.slice(at + 1).find(({ error }) => error !== null)?.error ?? null}
            />
          )}
        </li>
      ))}
    </ol>
  );
}
