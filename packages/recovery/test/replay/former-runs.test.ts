import type { PipelineConfig } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { unlessVoid } from '../../src/replay/former-runs.js';
import type { ReplayRequest } from '../../src/replay/request/options.js';
import type { ReplayRange } from '../../src/replay/request/range.js';

const config = {
  deadLetters: { checkpoints: { server: () => Promise.resolve('new') } },
} as unknown as PipelineConfig;

test.each([
  ['plain', 'new', { former: 'plain', restart: false }],
  ['plain', 'old', { restart: true }],
  ['strict', 'old', { former: 'strict', restart: false }],
])('a %s run of 0.7.0 that began on the %s server continues as %j', async (former, server, expected) => {
  const request = { former, restart: false } as ReplayRequest;
  expect(await unlessVoid(request, config, { server } as ReplayRange)).toEqual(expected);
});
