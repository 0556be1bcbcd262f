import { NO_CONTROLS } from '@strandline/core';
import { NO_DETAILS, type InstanceDetails, type Pipeline } from '@strandline/pipeline';
import { expect, test } from 'vitest';
import { explainKeys } from '../src/inspect/explain-keys.js';

function reporting(changes: Partial<InstanceDetails>): Pipeline {
  const owner = { id: 'a', host: 'here', pid: 1, state: 'running', epoch: 1 };
  const times = { startedAt: '2026-01-01T00:00:00Z', reportedAt: '2026-01-01T00:00:00Z' };
  const offsets = {
    instances: {
      list: () => Promise.resolve([{ ...owner, ...times, details: { ...NO_DETAILS, ...changes } }]),
    },
    controls: { load: () => Promise.resolve(NO_CONTROLS) },
  };
  return { name: 'orders', offsets, deadLetters: null } as unknown as Pipeline;
}

test('a key without recorded pending events gets the answers for those that an outage keeps from the history', async () => {
  const explain = explainKeys(reporting({ inboxUnavailable: true, unsettled: 3 }));
  const pending = await explain(['42'], true);
  expect(pending).toContain('Resumes by itself:');
  expect(await explain(['42'], 'maybe')).toBe(
    `Events that wait may not be recorded yet. If it has any:\n${pending}`,
  );
  expect(await explain(['42'])).toBe('');
});

test('it gets none while events flow', async () => {
  expect(await explainKeys(reporting({}))(['42'], 'maybe')).toBe('');
});
