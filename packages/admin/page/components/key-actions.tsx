import type { JSX } from 'preact';
import type { KeyWaitResponse, StrandResponse } from '@strandline/admin';
import { retryDeadLetters } from '../actions/dead-letters.ts';
import { holdKey, parkHead, releaseKey, retryHead, skipHead, type KeyHead } from '../actions/keys.ts';
import { visible } from '../text/visible.ts';
import { ChangeButton } from './button.tsx';

/** The states in which a key's first event can be retried early. */
export const RETRIABLE: readonly string[] = ['backoff', 'halted'];

/** The action buttons of a live key. */
export function KeyActions({
  pipeline,
  strand,
  held,
}: {
  readonly pipeline: string;
  readonly strand: StrandResponse;
  readonly held: boolean;
}): JSX.Element {
  const head: KeyHead = { pipeline, key: strand.key, position: strand.head.position };
  const label = visible(strand.key, 60);
  return (
    <span class="tools">
      {(strand.lastError !== null || RETRIABLE.includes(strand.state)) && (
        <RetryButton pipeline={pipeline} name={strand.key} strand={strand} />
      )}
      <ChangeButton label={`Park ${label}`} onPress={() => parkHead(head)}>
        Park
      </ChangeButton>
      <ChangeButton kind="danger" label={`Skip the first event of ${label}`} onPress={() => skipHead(head)}>
        Skip
      </ChangeButton>
      <HoldButton pipeline={pipeline} name={strand.key} held={held} />
    </span>
  );
}

/** The button that the advice for a key names. */
export function AdvisedButton({
  pipeline,
  name,
  strand,
  wait: { action },
}: {
  readonly pipeline: string;
  readonly name: string;
  readonly strand: StrandResponse | null;
  readonly wait: KeyWaitResponse;
}): JSX.Element | null {
  if (action.includes('“Release”')) return <HoldButton pipeline={pipeline} name={name} held />;
  if (action.includes('“Retry now”')) return <RetryButton pipeline={pipeline} name={name} strand={strand} />;
  return action.includes('“Retry dead letters”') ? (
    <RetryStoredButton pipeline={pipeline} name={name} />
  ) : null;
}

/** It stays, disabled, during an attempt. A key that spends its backoff in the dead-letter table has no strand. */
export function RetryButton({
  pipeline,
  name: key,
  strand,
}: {
  readonly pipeline: string;
  readonly name: string;
  readonly strand: StrandResponse | null;
}): JSX.Element {
  return (
    <ChangeButton
      kind="main"
      label={`Retry now: ${visible(key, 60)}`}
      disabled={strand !== null && !RETRIABLE.includes(strand.state)}
      onPress={() => retryHead({ pipeline, key, position: strand?.head.position })}
    >
      Retry now
    </ChangeButton>
  );
}

/** Skipped dead letters stay skipped. */
export function RetryStoredButton({
  pipeline,
  name,
}: {
  readonly pipeline: string;
  readonly name: string;
}): JSX.Element {
  return (
    <ChangeButton
      kind="main"
      label={`Retry dead letters: ${visible(name, 60)}`}
      onPress={() => retryDeadLetters(pipeline, { key: name })}
    >
      Retry dead letters
    </ChangeButton>
  );
}

/** Also works for a key without live events. */
export function HoldButton({
  pipeline,
  name,
  held,
}: {
  readonly pipeline: string;
  readonly name: string;
  readonly held: boolean;
}): JSX.Element {
  const label = visible(name, 60);
  return held ? (
    <ChangeButton kind="main" label={`Release ${label}`} onPress={() => releaseKey({ pipeline, key: name })}>
      Release
    </ChangeButton>
  ) : (
    <ChangeButton label={`Hold ${label}`} onPress={() => holdKey({ pipeline, key: name })}>
      Hold
    </ChangeButton>
  );
}
