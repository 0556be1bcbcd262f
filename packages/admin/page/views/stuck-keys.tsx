import type { JSX } from 'preact';
import type { StuckKeysResponse } from '@strandline/admin';
import { retryDeadLetters } from '../actions/dead-letters.ts';
import { retryHeads } from '../actions/keys.ts';
import { get, pipelinePath } from '../api/client.ts';
import { blockedText } from '../attention/attention.ts';
import { StateBadge } from '../components/badge.tsx';
import { ChangeButton } from '../components/button.tsx';
import { AdvisedButton, RETRIABLE } from '../components/key-actions.tsx';
import { KeyAnswers } from '../components/key-answers.tsx';
import { Panel } from '../components/panel.tsx';
import { KeyText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { usePolled } from '../state/polled.ts';
import { amount } from '../text/numbers.ts';

type StuckKey = StuckKeysResponse['keys'][number];

interface CauseProps {
  readonly pipeline: string;
  readonly keys: readonly [StuckKey, ...StuckKey[]];
}

/** Keys with one cause share a row, which has the answers for the first of them. */
export function StuckKeys({ pipeline }: { readonly pipeline: string }): JSX.Element | null {
  const { data } = usePolled(`stuck ${pipeline}`, (signal) =>
    get<StuckKeysResponse>(pipelinePath(pipeline, '/stuck-keys'), {}, signal),
  );
  if (data === null || data.keys.length === 0) return null;
  const causes = new Map<string, [StuckKey, ...StuckKey[]]>();
  for (const one of data.keys) {
    const { cause = one.key } = one;
    if (causes.get(cause)?.push(one) === undefined) causes.set(cause, [one]);
  }
  return (
    <Panel title="Stuck keys">
      <ul class="concerns">
        {[...causes].map(([cause, keys]) => (
          <Cause key={cause} pipeline={pipeline} keys={keys} />
        ))}
        {data.more && (
          <li class="dim">
            Any others are under “Keys” and “Dead letters”, and all holds under “Health and owners”.
          </li>
        )}
      </ul>
    </Panel>
  );
}

function Cause({ pipeline, keys }: CauseProps): JSX.Element {
  const [first] = keys;
  const blocked = keys.length === 1 && first.strand !== null ? blockedText(first.strand) : null;
  return (
    <li class={first.resumesByItself ? 'calm' : 'warn'}>
      <div class="concern-text">
        <p class="names">
          <StateBadge state={first.state} />
          {keys.map(({ key }) => (
            <a key={key} href={href({ view: 'key', pipeline, key })}>
              <KeyText text={key} />
            </a>
          ))}
          {blocked !== null && <span class="dim">blocks {blocked}</span>}
        </p>
        <KeyAnswers wait={first} />
      </div>
      <span class="tools">
        {keys.length === 1 ? (
          <AdvisedButton pipeline={pipeline} name={first.key} strand={first.strand} wait={first} />
        ) : (
          <SharedButton pipeline={pipeline} keys={keys} />
        )}
      </span>
    </li>
  );
}

/** The retry that the advice names, for all keys of a row. Holds are released one by one, because each may have a note of its own. */
function SharedButton({ pipeline, keys }: CauseProps): JSX.Element | null {
  const [{ action }] = keys;
  if (action.includes('“Retry dead letters”'))
    return (
      <ChangeButton
        kind="main"
        onPress={() => retryDeadLetters(pipeline, { keys: keys.map(({ key }) => key) })}
      >
        Retry dead letters of {amount(keys.length, 'key')}
      </ChangeButton>
    );
  if (action.includes('“Release”'))
    return (
      <a class="button plain" href={href({ view: 'health', pipeline })}>
        Release …
      </a>
    );
  const heads = keys.flatMap(({ key, strand }) =>
    strand === null || RETRIABLE.includes(strand.state)
      ? { pipeline, key, position: strand?.head.position }
      : [],
  );
  return action.includes('“Retry now”') ? (
    <ChangeButton
      kind="main"
      label={`Retry now: ${amount(keys.length, 'key')}`}
      disabled={heads.length === 0}
      onPress={() => retryHeads(pipeline, heads)}
    >
      Retry now
    </ChangeButton>
  ) : null;
}
