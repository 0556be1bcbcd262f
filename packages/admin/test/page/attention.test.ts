import type { PipelineResponse } from '@strandline/admin';
import { advise, pasteable, remedyOf, strandline } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { concernsOf, verdictOf } from '../../page/attention/attention.ts';
import { withButtons } from '../../page/text/buttons.ts';
import { PROBLEMS } from '../../../delivery/src/support/problem-codes.js';

function pipeline(
  change: { look?: Partial<PipelineResponse['look']> } & Partial<Omit<PipelineResponse, 'look'>> = {},
): PipelineResponse {
  const { look, ...rest } = change;
  return {
    name: 'orders',
    source: 'postgres',
    offsets: 'redis',
    deadLetters: true,
    state: 'running',
    epoch: 3,
    savedWatermark: null,
    window: { events: 1_000, bytes: 1_000_000 },
    sample: null,
    history: false,
    rootCauses: [],
    health: { pipeline: 'orders', state: 'running', ready: true, advancing: true, reasons: [], problems: [] },
    look: {
      repairing: false,
      repairs: 0,
      lastRepair: null,
      paused: null,
      watermark: null,
      settledBefore: null,
      watermarkAge: null,
      source: null,
      partitions: null,
      succeeded: 9,
      parkedEvents: 0,
      skippedEvents: 0,
      filtered: 0,
      ignored: 0,
      hung: 0,
      hungFor: 0,
      breaker: null,
      offsetsAvailable: true,
      lettersAvailable: true,
      suspecting: false,
      unsaved: 0,
      unsettled: 0,
      bytes: 0,
      strands: 0,
      running: 0,
      stuck: 0,
      backoff: 0,
      exhausted: 0,
      halted: 0,
      held: 0,
      parked: 0,
      full: 0,
      releasing: 0,
      overflowing: 0,
      heldReleased: 0,
      settled: 0,
      rates: null,
      oldest: null,
      turns: [],
      failing: [],
      hot: [],
      parkedKeys: [],
      fullKeys: [],
      partial: false,
      prune: null,
      error: null,
      ...look,
    },
    ...rest,
  };
}

type Problem = PipelineResponse['health']['problems'][number];

function having(...problems: [string, Problem['severity']][]): PipelineResponse {
  const rest = {
    message: 'it is so',
    action: 'Run `strandline doctor`',
    commands: strandline('doctor').commands,
    error: 'E: gone',
    consequences: [],
  };
  const outages = new Set(['BREAKER_OPEN', 'GROUPS_FAILING', 'THROTTLED']);
  return pipeline({
    rootCauses: problems.map(([code, severity]) => ({
      code,
      severity,
      isOutage: outages.has(code),
      ...rest,
    })),
  });
}

describe('the overview', () => {
  test('lists the problems of the server with their errors and actions', () => {
    const troubled = having(['BREAKER_OPEN', 'critical'], ['KEYS_PARKED', 'warning'], ['NEWER_CODE', 'info']);
    expect(concernsOf(troubled)).toMatchObject([
      { severity: 'critical', what: 'It is so.', why: 'E: gone', leadsTo: null },
      { severity: 'warning', next: 'See “Doctor checks” under “Health and owners”.', leadsTo: 'letters' },
      { severity: 'info', leadsTo: 'health' },
    ]);
  });

  test('names no command in the advice for a problem that it can show, except the repair of a stopped pipeline', () => {
    const actions = Object.values(PROBLEMS)
      .filter(([, condition]) => !condition.includes('Only in `status`'))
      .map(([, , action]) => remedyOf(action))
      .map(({ remedy, commands }) => withButtons(remedy, commands));
    expect(actions.filter((action) => action.includes('strandline'))).toEqual([
      expect.stringContaining('Stop the pipeline, run `strandline verify --repair`'),
    ]);
  });

  test.each([
    [['dead-letters', 'retry', '--key', "it's `a`"], 'Then press “Retry dead letters” on the key’s page.'],
    [['keys', 'release', 'replay:a'], 'Then press “Abandon the replay” under “Health and owners”.'],
    [['verify', '--repair'], "Then run `npx strandline verify --repair --config 'a b.ts' --pipeline shop`."],
  ])('names the button for %j, if there is one', (args, shown) => {
    const invocation = { program: 'npx strandline', config: 'a b.ts', hasSeveral: true } as const;
    const { remedy, commands } = pasteable(advise`Then run ${strandline(...args)}.`, 'shop', invocation);
    expect(withButtons(remedy, commands)).toBe(shown);
  });

  test.each<[PipelineResponse, string, string]>([
    [pipeline(), 'good', 'All events read so far are settled'],
    [having(['KEYS_CATCHING_UP', 'info']), 'good', 'All events'],
    [having(['PAUSED', 'warning']), 'warn', 'Paused by an operator'],
    [having(['KEYS_PARKED', 'warning'], ['KEYS_HELD', 'warning']), 'warn', '2 problems need attention'],
    [having(['BREAKER_OPEN', 'critical']), 'bad', 'Waiting for calls to succeed again'],
    [having(['GROUPS_FAILING', 'warning']), 'warn', 'Some groups are waiting'],
    [having(['THROTTLED', 'info']), 'warn', 'Waiting for calls to succeed again'],
    [
      having(['BREAKER_OPEN', 'warning'], ['KEYS_HELD', 'warning']),
      'warn',
      '1 other problem needs attention',
    ],
    [having(['STALLED', 'critical']), 'bad', 'needs attention now'],
  ])('verdict %#', (data, tone, text) => {
    expect(verdictOf(data)).toEqual({ tone, text: expect.stringContaining(text) as string });
  });
});
