import { expect, test } from 'vitest';
import { undoMovesOfRepair } from '../../src/runners/moved-by-repair.js';
import { repairPosition } from '../../src/support/position.js';

const MOVED = repairPosition({ plan: '0123456789abcdef', row: 2, log: '9' });
/** One transaction, which inserts the id 7 three times. */
const LOG = ['7', '7', '7', '8'].map((id, index) => ({
  id,
  key: 'a',
  position: String(index + 1),
  transaction: { id: 't', ordinal: index + 1 },
}));

test.each([0, 1, 2, 3])(
  'dead letters get their positions back, with a crash after %i of them',
  async (left) => {
    const letters = LOG.slice(1).map((event) => ({
      id: event.position,
      place: event.transaction.ordinal,
      state: 'waiting',
      event: { ...event, position: MOVED },
    }));
    const store = {
      desk: () => ({
        list: (_: string, __: object, { after }: { after?: string }) => Promise.resolve(after ? [] : letters),
        close: () => undefined,
      }),
      reposition(_: string, ids: string[], position: string) {
        if (left-- === 0) throw new Error('crash');
        for (const { id, event } of letters) if (ids.includes(id)) event.position = position;
      },
    };
    const source = {
      inspect: () => ({ head: '9' }),
      reader: () => ({ read: () => [{ events: LOG, passed: '9' }], [Symbol.asyncDispose]: () => undefined }),
    };
    const start = () =>
      undoMovesOfRepair(
        { store, fence: { pipeline: 'shop' }, keys: [letters[0]?.event] } as never,
        {
          source,
          stream: { offset: { watermark: '0' }, compare: (a: string, b: string) => Number(a) - Number(b) },
        } as never,
        { signal: new AbortController().signal } as never,
      );
    await start().catch(start);
    expect(letters.map(({ event }) => event.position)).toEqual(['2', '3', '4']);
  },
);
