import { expect, test } from 'vitest';
import { ByteWriter } from '../src/sql/history/bytes.js';
import { Base } from '../src/sql/history/chunk.js';
import { oldRowWith, readOldRow } from '../src/sql/history/old-rows.js';

test('a row of 0.3.0 that gets another key keeps everything else', () => {
  const base = new Base('0/16B3748:1\n731\n1\npublic.outbox', 1_700_000_000_000_000);
  const out = new ByteWriter();
  out.identifier('4fd403c1-f841-47d9-a8ba-5943704871ba');
  out.identifier('ann@example.org');
  out.uint32(77);
  out.varint(2_001);
  out.varint(base.coordinates.length);
  out.text('');
  const before = readOldRow(out.bytes, false, base).entry(null);
  expect(before).toMatchObject({ key: 'ann@example.org', checksum: 77, table: 'public.outbox' });
  const data = oldRowWith(out.bytes, 'erased 一');
  expect(readOldRow(data, false, base).entry(null)).toEqual({ ...before, key: 'erased 一' });
  expect(data.includes('ann@')).toBe(false);
});
