import type { RecordedId } from '@strandline/core';
import { expect, test } from 'vitest';
import { HistoryGuard, type HistoryGuardOptions } from '../../src/prune/history-guard.js';

const EXPIRED: RecordedId = { pending: false, needsRow: false, spans: [] };

test.each([
  { detached: ['1', '2'], isFree: true },
  { detached: ['1', '2', 'late'], isFree: false },
])(
  'a detached partition with $detached, whose ids are forgotten: free is $isFree',
  async ({ detached, isFree }) => {
    let rows = ['1', '2'];
    const known = new Map(rows.map((id) => [id, EXPIRED]));
    const guard = new HistoryGuard({
      pruner: { relationOf: () => 'same', idsIn: () => [rows] },
      registry: { all: () => Promise.resolve([{ pipeline: 'shop', identity: {}, offset: { revision: 1 } }]) },
      store: { state: () => Promise.resolve({ spans: [] }), lookUp: () => Promise.resolve(known) },
      pipeline: 'shop',
      isRecording: true,
      controls: { load: () => Promise.resolve({ held: [] }) },
    } as unknown as HistoryGuardOptions);
    await guard.refresh();
    expect(await guard.frees({ name: 'p2020', setAside: false })).toBe(true);

    known.clear();
    rows = detached;

    expect(await guard.frees({ name: 'p2020', setAside: true })).toBe(isFree);
  },
);
