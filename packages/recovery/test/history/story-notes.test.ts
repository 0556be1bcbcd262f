import { withNote, type EventStory } from '@strandline/core';
import { scriptedEvent } from '@strandline/test-kit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EntryQueue } from '../../src/history/entry-queue.js';
import { StoryNotes } from '../../src/history/story-notes.js';

/** Over a store that never takes a write. */
function notesInOutage(): { readonly notes: StoryNotes; readonly unsaved: EventStory[] } {
  const context = { executor: { strands: {}, progress: { unsettledEntries: () => [] } } };
  const owned = { stories: [], spans: [] };
  return {
    notes: new StoryNotes(context as never, new EntryQueue(), owned as never, undefined),
    unsaved: owned.stories,
  };
}

test('the notes of an outage are bounded, also while every write fails', () => {
  const { notes, unsaved } = notesInOutage();
  const error = new Error('down');
  const events = Array.from({ length: 15_000 }, (_, index) => scriptedEvent(0, index + 1, 'a'));
  for (let round = 0; round < 3; round += 1) {
    notes.failed(events, -1, error);
    notes.take(0, 0, ['settled']);
  }
  expect(unsaved).toHaveLength(20_000);
  expect(unsaved.filter(({ id }) => id === 'settled')).toEqual([
    { id: 'settled', committedAt: null, outcome: null },
  ]);
});

test('notes that are stored twice count each attempt once', () => {
  const { notes, unsaved } = notesInOutage();
  const event = scriptedEvent(0, 1, 'a');
  for (const message of ['first', 'second']) notes.failed([event], -1, new Error(message));
  notes.acted(event, 'retry');
  notes.flush();
  notes.failed([event], -1, new Error('third'));
  notes.flush();
  expect([...unsaved, ...unsaved].reduce<EventStory[]>(withNote, [])).toMatchObject([
    { failure: { attempts: 3, error: { message: 'third' } }, actions: [{ action: 'retry' }] },
  ]);
});

test('an event in failed batches gets a story only once they have held it up', () => {
  vi.useFakeTimers({ now: 1_000 });
  onTestFinished(() => void vi.useRealTimers());
  const { notes, unsaved } = notesInOutage();
  const [quick, slow, bad] = [scriptedEvent(0, 1, 'a'), scriptedEvent(0, 2, 'b'), scriptedEvent(0, 3, 'c')];
  notes.failedTogether([quick, slow, bad], new Error('batch'));
  notes.failed([bad], -1, new Error('alone'));
  vi.setSystemTime(5_000);
  notes.failedTogether([slow], new Error('again'));
  notes.flush();
  expect(unsaved).toMatchObject([
    { id: bad.id, failure: { attempts: 2, firstAt: 1_000, error: { message: 'alone' } } },
    { id: slow.id, failure: { attempts: 2, firstAt: 1_000, lastAt: 5_000, error: { message: 'again' } } },
  ]);
});

test.each([
  ['ignored', 'delivered', 2],
  ['filtered', 'delivered', 2],
  ['delivered', 'ignored', 1],
  ['delivered', 'delivered', 1],
  ['ignored', 'filtered', 1],
] as const)('of the outcomes %s and %s, a story keeps number %i', (first, second, kept) => {
  const outcomes = [null, { how: first, at: 1 }, { how: second, at: 2 }, null, undefined];
  const notes = outcomes.map((outcome) => ({ id: '1', committedAt: null, outcome }));
  expect(notes.reduce<EventStory[]>(withNote, [])).toMatchObject([{ outcome: outcomes[kept] }]);
});
