import assert from 'node:assert/strict';
import { recordOf, type DeadLetter, type EventRecord } from '@strandline/core';
import { assertFields } from '../assertions.js';
import { event, headOf, ids, letter, parked, PIPELINE, NO_LIMITS, waiting, type Each } from './fixtures.js';

const ODD = {
  nothing: '',
  blanks: '  a ',
  unicode: 'störung-πίναξ-注文-🦀',
  'composed and decomposed': 'caf\u00e9 cafe\u0301',
  'half a pair': 'a\ud83e b\udd80',
  NUL: 'a\0b',
  'the escape': '\u0001d83e \u0001',
  'quotes and escapes': `'"\`\\ \\' %_ ? $1 :x \n\r\t\b\x1a`,
  'a byte order mark': '\ufefftext',
  long: '注文🦀'.repeat(5_000),
};

const TEXTS: readonly (keyof EventRecord)[] = [
  'id',
  'key',
  'type',
  'payloadText',
  'headersText',
  'position',
  'table',
];

export function contentCases(each: Each): void {
  each('the complete event is stored, whatever its texts are', async (claimed) => {
    const { store, client, fence } = claimed;
    for (const [n, text] of Object.values(ODD).entries()) {
      const all = Object.fromEntries(TEXTS.map((name) => [name, text]));
      const stored = event('k', n, {
        ...all,
        payloadFormat: 'text',
        columns: JSON.parse(
          JSON.stringify({ [text]: text, none: null }).replace('{', '{"__proto__":"x",'),
        ) as Record<string, string | null>,
        transaction: { id: `${text}${String(n)}`, ordinal: 4_294_967_296, commitTime: text },
        bytes: 5_000_000_000,
      });
      const error = { name: text, message: text, code: text, stack: text };
      const times = { firstFailedAt: '2026-01-01T00:00:00.000Z', lastFailedAt: '2026-01-01T00:00:00.001Z' };
      const history = [
        { first: 1, last: 2, ...times, error: { name: text, code: text, message: text } },
        {
          first: 4_294_967_296,
          last: 4_294_967_297,
          ...times,
          error: { name: '', code: null, message: '' },
        },
      ];
      const failed = {
        event: stored,
        reason: 'failed' as const,
        failure: { error, attempts: 7, ...times, history },
      };
      assert.equal(await store.park(fence, stored.key, [failed], 'behind', NO_LIMITS), 'stored');
      const found = await headOf(claimed, stored.key);
      assert.deepEqual(recordOf(found.event), recordOf(stored));
      assert.equal(found.event.payload, text);
      assert.deepEqual(found.failure, failed.failure);
      assert.deepEqual(await client.show(PIPELINE, found.id), found);
      assert.deepEqual(await client.list(PIPELINE, { key: stored.key }, { after: null, limit: 9 }), [found]);
      await client.retry(PIPELINE, { key: stored.key });
      assert.ok((await store.released(fence, 100)).includes(stored.key));
    }
    const result = await store.claim(fence, 'w0');
    assert.deepEqual(
      result === 'fenced' ? [] : result.keys.map(({ key }) => key).toSorted(),
      Object.values(ODD).toSorted(),
    );
  });

  each('a dead letter that is read without its content has everything else', async (claimed) => {
    const { store, client, fence } = claimed;
    await parked(claimed, 'k', 1, 2);
    const rest = (found: DeadLetter | null | undefined): unknown =>
      found && {
        ...found,
        event: { ...recordOf(found.event), payloadText: null, headersText: null, columns: {} },
      };
    const head = rest(await headOf(claimed, 'k'));
    const listed = await client.list(PIPELINE, {}, { after: null, limit: 1, content: false });
    assert.deepEqual(listed.map(rest), [head]);
    if (store.first === undefined) return;
    assert.deepEqual(rest(await store.first(fence, 'k')), head);
    assert.equal(await store.first(fence, 'other'), null);
    await store.claim({ ...fence, epoch: fence.epoch + 1 }, 'w0');
    assert.equal(await store.first(fence, 'k'), null);
  });

  each('every payload format is decoded as before', async (claimed) => {
    const { store, fence } = claimed;
    const texts = { position: 'p', headersText: '{"trace": {"id": "7"}, "big": 9007199254740993}' };
    const events = [
      event('k', 1, { ...texts, payloadFormat: 'json', payloadText: '{"n": 9007199254740993, "x": 1.10}' }),
      event('k', 2, { payloadFormat: 'bytes', payloadText: '\\x00ff80' }),
      event('k', 3, { payloadFormat: 'bytes', payloadText: `0x${'00ff'.repeat(1_000)}` }),
      event('k', 4, { payloadFormat: 'text', payloadText: '[1]' }),
      event('k', 5, { payloadText: null, type: null }),
      event('k', 6, { payloadText: 'null' }),
    ];
    await store.park(
      fence,
      'k',
      events.map((one) => letter(one)),
      'behind',
      NO_LIMITS,
    );
    const found = (await store.read(fence, 'k', 10)).map((one) => one.event);
    assert.deepEqual(found.map(recordOf), events.map(recordOf));
    assert.deepEqual(
      found.map(({ payload, headers }) => [payload, headers]),
      events.map(({ payload, headers }) => [payload, headers]),
    );
    assert.deepEqual(found[2]?.payload, Buffer.from('00ff'.repeat(1_000), 'hex'));
  });

  each('an event that cannot be parsed is stored', async (claimed) => {
    const broken = event('k', 1, { payloadText: '{', headersText: '{' });
    await claimed.store.park(claimed.fence, 'k', [letter(broken, 'failed')], 'behind', NO_LIMITS);
    const { event: found } = await headOf(claimed, 'k');
    assert.deepEqual([found.payloadText, found.headersText], ['{', '{']);
    assert.throws(() => found.payload, SyntaxError);
  });

  each('similar keys are distinct', async (claimed) => {
    const keys = [
      'k',
      'K',
      'k ',
      ' k',
      'k\0',
      'ｋ',
      'caf\u00e9',
      'cafe\u0301',
      '\ud83e',
      '\udd80',
      'ß',
      'ss',
    ];
    const long = 'x'.repeat(10_000);
    keys.push(`${long}1`, `${long}2`);
    for (const [n, key] of keys.entries()) await parked(claimed, key, n, n);
    for (const [n, key] of keys.entries()) assert.deepEqual(await waiting(claimed, key), [String(n)]);
    assert.equal(await claimed.client.discard(PIPELINE, 'k'), 1);
    assertFields(await claimed.client.counts(PIPELINE), { keys: keys.length - 1 });
  });

  each('large events can be read page by page', async (claimed) => {
    const { store, client, fence } = claimed;
    const large = 5 * 1024 * 1024;
    const letters = [1, 2, 3, 4].map((n) =>
      letter(event('k', n, { payloadFormat: 'text', payloadText: 'x'.repeat(large), bytes: large })),
    );
    assert.equal(await store.park(fence, 'k', letters, 'behind', NO_LIMITS), 'stored');
    const seen: string[] = [];
    for (
      let page = await store.read(fence, 'k', 10);
      page.length > 0;
      page = await store.read(fence, 'k', 10)
    ) {
      seen.push(...ids(page));
      for (const one of page) await store.handled(fence, [one]);
    }
    assert.deepEqual(seen, ['1', '2', '3', '4']);
    const listed: string[] = [];
    for (let after: string | null = null; ;) {
      const page = await client.list(PIPELINE, {}, { after, limit: 10 });
      listed.push(...ids(page));
      const last = page.at(-1);
      if (last === undefined) break;
      after = last.id;
    }
    assert.deepEqual(listed, ['1', '2', '3', '4']);
  });
}
