import { scriptedEvent } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { HistoryRecorder } from '../../src/history/recorder.js';

function recorderOverNothing(): HistoryRecorder {
  const context = {
    config: { window: { events: 10_000, bytes: Infinity } },
    stream: { offset: { watermark: '0:0' }, compare: () => 0 },
    executor: { progress: { watermark: '0:0', tracked: 0, unsettledTail: 0, takeChanges: () => null } },
  };
  const done = () => Promise.resolve();
  const opened = {
    owned: { store: {}, spans: [], seen: () => undefined, noteUnsettled: () => undefined, saveSettled: done },
    writer: { write: done },
    notes: { all: { get: () => null } },
  };
  return new HistoryRecorder(context as never, opened as never);
}

test('the recent events are all unfiltered ones after the position that comes with them', async () => {
  const recorder = recorderOverNothing();
  const events = Array.from({ length: 24_000 }, (_, index) => scriptedEvent(0, index + 1, 'a'));
  const filtered = new Set(events.filter((_, index) => index % 7 === 0));
  for (const end of [8_000, 16_000, 24_000]) {
    for (const event of events.slice(end - 8_000, end)) recorder.add(event, filtered.has(event));
    await recorder.beforeCommit('0:0');

    const { after, events: recent } = recorder.recent();
    const first = Math.max(0, end - 10_000);
    const expected = events.slice(first, end).filter((event) => !filtered.has(event));
    expect(after).toBe(events[first - 1]?.position ?? '0:0');
    expect(recent.map(({ id }) => id)).toEqual(expected.map(({ id }) => id));
  }
});
