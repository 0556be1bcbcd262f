import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { BookmarkResponse } from '@strandline/admin';
import { startReplay, type LogTarget, type ReplayRequest } from '../actions/replays.ts';
import { ChangeButton } from '../components/button.tsx';
import { Choice, Field } from '../components/field.tsx';
import { Panel } from '../components/panel.tsx';

type Kind = 'bookmark' | 'position' | 'time' | 'earliest' | 'table' | 'now';

const NEEDS_TEXT: ReadonlySet<Kind> = new Set(['bookmark', 'position', 'time']);

export function ReplayForm({
  pipeline,
  bookmarks,
  bookmark,
  onStarted,
}: {
  readonly pipeline: string;
  readonly bookmarks: readonly BookmarkResponse[];
  /** The last press of “Replay from here”. It changes only the start, and keeps the other fields. */
  readonly bookmark: { readonly name: string } | null;
  readonly onStarted: () => void;
}): JSX.Element {
  const [from, setFrom] = useState<Kind>('earliest');
  const [fromText, setFromText] = useState('');
  const [to, setTo] = useState<Kind>('now');
  const [toText, setToText] = useState('');
  const [key, setKey] = useState('');
  const [type, setType] = useState('');
  const [handler, setHandler] = useState('');
  const [name, setName] = useState('');
  const [incomplete, setIncomplete] = useState<'refuse' | 'allow'>('refuse');
  const [unfinished, setUnfinished] = useState<'continue' | 'restart'>('continue');
  useEffect(() => {
    if (bookmark === null) return;
    setFrom('bookmark');
    setFromText(bookmark.name);
  }, [bookmark]);
  const isFilled = (kind: Kind, text: string): boolean => !NEEDS_TEXT.has(kind) || text.trim() !== '';
  const start = async (): Promise<void> => {
    const request: ReplayRequest = {
      from: from === 'earliest' || from === 'table' ? 'earliest' : logPointOf(from, fromText),
      ...(from === 'table' ? { fromTable: true } : {}),
      ...(incomplete === 'allow' ? { allowIncomplete: true } : {}),
      ...(to === 'now' ? {} : { to: logPointOf(to, toText) }),
      ...(key === '' ? {} : { key }),
      ...(type === '' ? {} : { type }),
      ...(handler === '' ? {} : { handler }),
      ...(name === '' ? {} : { as: name }),
      ...(unfinished === 'restart' ? { restart: true } : {}),
    };
    if (await startReplay(pipeline, request)) onStarted();
  };
  return (
    <div id="replay-form">
      <Panel title="Start a replay">
        <form
          class="filters"
          onSubmit={(event) => {
            event.preventDefault();
          }}
        >
          <Choice
            label="From"
            value={from}
            options={[
              ['bookmark', 'a bookmark'],
              ['time', 'a time'],
              ['position', 'a position'],
              ['earliest', 'the earliest event'],
              ['table', 'the oldest row of the table'],
            ]}
            onChange={setFrom}
          />
          <LogPointField
            label="Start after"
            kind={from}
            value={fromText}
            bookmarks={bookmarks}
            onInput={setFromText}
          />
          <Choice
            label="Up to"
            value={to}
            options={[
              ['now', 'the end of the log'],
              ['bookmark', 'a bookmark'],
              ['time', 'a time'],
              ['position', 'a position'],
            ]}
            onChange={setTo}
          />
          <LogPointField label="End at" kind={to} value={toText} bookmarks={bookmarks} onInput={setToText} />
          <Field label="Only this key" value={key} onInput={setKey} />
          <Field label="Only this type" value={type} onInput={setType} />
          <Field label="Handler" value={handler} onInput={setHandler} placeholder="default handler" />
          <Field
            label="Replay name"
            value={name}
            onInput={setName}
            placeholder={`${pipeline}-replay`}
            maxLength={50}
          />
          <Choice
            label="If events are missing"
            value={incomplete}
            options={[
              ['refuse', 'do not replay'],
              ['allow', 'replay anyway'],
            ]}
            onChange={setIncomplete}
          />
          <Choice
            label="If a replay is unfinished"
            value={unfinished}
            options={[
              ['continue', 'continue it'],
              ['restart', 'start over'],
            ]}
            onChange={setUnfinished}
          />
        </form>
        <div class="tools">
          <ChangeButton
            kind="main"
            disabled={!isFilled(from, fromText) || !isFilled(to, toText)}
            onPress={start}
          >
            Replay
          </ChangeButton>
        </div>
      </Panel>
    </div>
  );
}

function LogPointField({
  label,
  kind,
  value,
  bookmarks,
  onInput,
}: {
  readonly label: string;
  readonly kind: Kind;
  readonly value: string;
  readonly bookmarks: readonly BookmarkResponse[];
  readonly onInput: (value: string) => void;
}): JSX.Element | null {
  if (!NEEDS_TEXT.has(kind)) return null;
  if (kind === 'bookmark') {
    const names = bookmarks.map(({ name }) => name);
    const options = ['', ...names].map((name) => [name, name === '' ? 'select a bookmark' : name] as const);
    return (
      <Choice label={label} value={names.includes(value) ? value : ''} options={options} onChange={onInput} />
    );
  }
  return (
    <Field
      label={label}
      value={value}
      onInput={onInput}
      placeholder={kind === 'time' ? '2h ago' : ''}
      {...(kind === 'time'
        ? { hint: "For example 7d or 2026-12-18 10:00. Add Z or +02:00 to override the server's time zone." }
        : {})}
    />
  );
}

function logPointOf(kind: Kind, text: string): Exclude<LogTarget, 'earliest'> {
  switch (kind) {
    case 'position':
      return { position: text.trim() };
    case 'time':
      return { time: text.trim() };
    default:
      return { bookmark: text };
  }
}
