import { PLAIN_SETUP, type Fate, type Scheduled, type Setup } from '../../recovery/scenario.js';
import type { Command, Interruption, RebuildScenario, Selection, Step } from './scenario.js';

type Commit = RebuildScenario['commits'][number];

function commit(at: number, keys: string, fate: Fate = 'ok'): Commit {
  return { at, rows: keys.split('').map((key) => ({ key, fate })) };
}

function rebuild(at: number, selection: Selection, more: Partial<Command> = {}): Scheduled<Command> {
  return {
    at,
    kind: 'rebuild',
    name: 'job-1',
    selection,
    handler: 'live',
    partial: null,
    interruption: null,
    ...more,
  };
}

/** It comes just after the hook and the first event. */
function interrupted(by: Interruption['by'], next: Interruption['next']): Pick<Command, 'interruption'> {
  return { interruption: { by, calls: 2, delay: 0, pause: 0, next } };
}

function schedule(
  commits: readonly Commit[],
  steps: readonly Scheduled<Step>[],
  setup: Partial<Setup> = {},
): RebuildScenario {
  return {
    seed: 1,
    setup: { ...PLAIN_SETUP, log: 'slot', slowest: 40, ...setup },
    handlers: { inbox: 'none', batch: 'none', reportsFailures: false },
    commits,
    faults: [],
    commands: [],
    steps,
  };
}

function withKilledRelease(commits: readonly Commit[], steps: readonly Scheduled<Step>[]): RebuildScenario {
  return { ...schedule(commits, steps), killsRelease: true };
}

const ROWS = [commit(0, 'aaaaaabbbbbb')];
const REPLAY = { kind: 'replay', partial: 'from', allowIncomplete: true } as const;

/** A schedule for each rule of plans, unfinished runs and late events. Those in the past tense have failed. */
export const FOUND_OPERATORS: Readonly<Record<string, RebuildScenario>> = {
  'a replay of the whole range is refused, and one of a part clears nothing': schedule(ROWS, [
    rebuild(1_000, 'all', { kind: 'replay' }),
    rebuild(5_000, 'all', { ...REPLAY, name: 'job-2' }),
  ]),
  'the owner finishes a killed replay as a replay': schedule(ROWS, [
    rebuild(1_000, 'all', { ...REPLAY, ...interrupted('kill', 'leave') }),
  ]),
  'another key changes after the plan': schedule(
    [commit(600, 'a'), commit(2_000, 'ab')],
    [{ at: 500, kind: 'bookmark' }, rebuild(1_000, 'changed', { planAhead: 2_000 })],
  ),
  'a key that the plan leaves out gets its first event': schedule(
    [commit(0, 'a'), commit(2_000, 'ab')],
    [rebuild(1_000, { keys: ['a', 'b'] }, { planAhead: 2_000 })],
  ),
  'a restart for another key meets a half-rebuilt one': schedule(ROWS, [
    rebuild(1_000, { key: 'a' }, interrupted('stop', { selection: { key: 'b' }, restart: true })),
  ]),
  'a restart through another handler replaced a rebuild that still held its keys': schedule(ROWS, [
    rebuild(
      1_000,
      { key: 'a' },
      interrupted('stop', { selection: { key: 'b' }, restart: true, handler: 'named' }),
    ),
  ]),
  'a refusal advised the release of its own hold, again and again': withKilledRelease(ROWS, [
    rebuild(1_000, { key: 'a' }, { ...interrupted('kill', { selection: 'all' }), answer: 'not' }),
  ]),
  'a rebuild is abandoned, and live events follow': schedule(
    [...ROWS, commit(5_000, 'ab')],
    [rebuild(1_000, 'all', interrupted('stop', 'abandon'))],
  ),
  'a rebuild of a key through a named handler is abandoned': schedule(ROWS, [
    rebuild(1_000, { key: 'a' }, { ...interrupted('stop', 'abandon'), handler: 'named' }),
  ]),
  'the hook fails after it has cleared': schedule(ROWS, [
    rebuild(1_000, 'all', interrupted('hook', 'repeat')),
  ]),
  'a rebuild of all keys completed although it was released': {
    ...withKilledRelease(ROWS, [rebuild(1_000, 'all', interrupted('release', 'repeat'))]),
    missesRun: true,
  },
  'a rebuild of one key completed although it was released': {
    ...withKilledRelease(ROWS, [rebuild(1_000, { key: 'a' }, interrupted('release', 'repeat'))]),
    missesRun: true,
  },
  'a released rebuild through a named handler resumed, and completed without an event': withKilledRelease(
    [...ROWS, commit(4_000, 'a')],
    [rebuild(1_000, 'all', { ...interrupted('release', 'abandon'), handler: 'named' })],
  ),
  'a rebuild is repeated after a release that has left its progress': withKilledRelease(ROWS, [
    rebuild(1_000, 'all', interrupted('stop', 'abandon and repeat')),
  ]),
  'a key was parked at the time, and is retried after it': schedule(
    [commit(0, 'a', 'flaky'), commit(500, 'b')],
    [{ at: 6_000, kind: 'heal' }, { at: 6_001, kind: 'retry' }, rebuild(9_000, { since: 5_000 })],
  ),
  'a key was held at the time, and is released after it': schedule(
    [commit(1_500, 'a'), commit(1_600, 'b')],
    [{ at: 0, kind: 'hold', key: 'a', lasts: 7_000 }, rebuild(11_000, { since: 6_000 })],
  ),
  'an event was unread at the time, and its entry had expired': schedule(
    [commit(1_000, 'a')],
    [{ at: 500, kind: 'crash', down: 5_000 }, rebuild(12_000, { since: 4_000 })],
    { log: 'binlog', expires: true },
  ),
  // The race is a few milliseconds wide, and moves whenever the opening gets another query.
  ...Object.fromEntries(
    [64, 67, 70, 73, 76].map((after) => [
      `a failover took the log and the end of a range ${String(after)} ms into its opening`,
      schedule(
        [commit(0, 'a'), commit(2_900, 'b')],
        [
          rebuild(3_000, 'all', { handler: 'named' }),
          { at: 3_000 + after, kind: 'failover without log', lag: 600, down: 0 },
        ],
        { log: 'binlog' },
      ),
    ]),
  ),
};
