import { keyChecksumOf } from '@strandline/core';
import { expect, test } from 'vitest';
import { erasedKeyOf, isErasedKey } from '../src/support/erased-key.js';
import { differs } from '../src/support/fingerprint.js';

const KEYS = [
  '',
  'ann@example.org',
  'Łódź \ud83e',
  'x'.repeat(1_000),
  ...Array.from({ length: 200 }, (_, n) => `order-${String(n)}`),
];

test('the digest of a key has its checksum, and fits no other key', () => {
  for (const key of KEYS) {
    const digest = erasedKeyOf(key);
    expect([isErasedKey(key), isErasedKey(digest), erasedKeyOf(digest)]).toEqual([false, true, digest]);
    expect(keyChecksumOf(digest)).toBe(keyChecksumOf(key));
    expect([key, `${key}.`].map((one) => differs({ key: digest }, { key: one, checksum: 0 }))).toEqual([
      false,
      true,
    ]);
  }
});

test('the digest is part of the stored format', () => {
  expect(erasedKeyOf('ann@example.org')).toMatchInlineSnapshot(
    `"erased:438c4c7afe600cdf1e455c369bec76dc:29裨卦"`,
  );
});
