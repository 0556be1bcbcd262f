import type { ComponentChildren, JSX } from 'preact';

type Tone = 'good' | 'calm' | 'warn' | 'bad' | 'busy';

/** A coloured label. The text carries the meaning, so colour is never the only cue. */
export function Badge({
  tone,
  children,
}: {
  readonly tone: Tone;
  readonly children: ComponentChildren;
}): JSX.Element {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** The colours of the states of strands, pipelines, dead letters and findings. */
const TONES: Readonly<Record<string, Tone>> = {
  running: 'good',
  live: 'good',
  pass: 'good',
  completed: 'good',
  handled: 'good',
  delivered: 'good',
  ready: 'calm',
  standby: 'calm',
  waiting: 'warn',
  skipped: 'calm',
  erased: 'calm',
  discarded: 'calm',
  backoff: 'warn',
  held: 'warn',
  parked: 'warn',
  warn: 'warn',
  warning: 'warn',
  retrying: 'warn',
  paused: 'warn',
  draining: 'warn',
  stopping: 'warn',
  'dead letter': 'warn',
  failing: 'warn',
  throttled: 'warn',
  outage: 'bad',
  'timing out': 'bad',
  stuck: 'bad',
  hung: 'bad',
  exhausted: 'bad',
  halted: 'bad',
  failed: 'bad',
  fail: 'bad',
  full: 'bad',
  critical: 'bad',
};

export function toneOf(state: string): Tone {
  return TONES[state] ?? 'calm';
}

export function StateBadge({ state }: { readonly state: string }): JSX.Element {
  return <Badge tone={toneOf(state)}>{state}</Badge>;
}
