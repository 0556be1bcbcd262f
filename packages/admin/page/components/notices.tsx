import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { dismiss, notices, type Notice } from '../state/notices.ts';
import { withButtons } from '../text/buttons.ts';
import { Button } from './button.tsx';
import { UntrustedText } from './text.tsx';

/** Shows results, errors and pending actions in a corner of the page. Screen readers announce them. */
export function Notices(): JSX.Element {
  return (
    <div class="notices" role="status" aria-live="polite">
      {notices.value.map((notice) => (
        <NoticeItem key={notice.id} notice={notice} />
      ))}
    </div>
  );
}

function NoticeItem({
  notice: { id, text, problem, undo, until },
}: {
  readonly notice: Notice;
}): JSX.Element {
  return (
    <div class={`notice ${problem === null ? '' : 'bad'}`}>
      <div>
        <UntrustedText text={text} />
        {undo !== null && until !== null && <SecondsLeft until={until} />}
        {problem !== null && (
          <p>
            <UntrustedText text={`${problem.message} ${withButtons(problem.remedy, problem.commands)}`} />{' '}
            <code class="dim">{problem.code}</code>
          </p>
        )}
      </div>
      <div class="tools">
        {undo !== null && (
          <Button
            onPress={() => {
              dismiss(id);
              undo();
            }}
          >
            Undo
          </Button>
        )}
        {undo === null && (
          <Button
            label="Close this notice"
            onPress={() => {
              dismiss(id);
            }}
          >
            ×
          </Button>
        )}
      </div>
    </div>
  );
}

/** A countdown, hidden from screen readers so that they do not announce every second. */
function SecondsLeft({ until }: { readonly until: number }): JSX.Element {
  const left = (): number => Math.max(0, Math.ceil((until - Date.now()) / 1_000));
  const [seconds, setSeconds] = useState(left);
  useEffect(() => {
    const timer = setInterval(() => {
      setSeconds(left());
    }, 250);
    return () => {
      clearInterval(timer);
    };
  }, [until]);
  return (
    <span class="dim" aria-hidden="true">
      {' '}
      {seconds} s
    </span>
  );
}
