import { expect, test } from 'vitest';
import { keyChecksumOf } from '../src/checksums/key-stamp.js';

test('the stored checksum of a key is its FNV-1a hash, and that of an unordered row is 0', () => {
  expect(['a', 'foobar', 'unordered:0/1'].map(keyChecksumOf)).toEqual([0xe4_0c_29_2c, 0xbf_9c_f9_68, 0]);
});
