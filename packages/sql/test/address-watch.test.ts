import { expect, test } from 'vitest';
import { findNewPrimary, isBalanced } from '../src/owner/address-watch.js';

/** Each letter is what one new connection reaches, in a cycle: a primary in upper case, a replica in lower case, `-` nothing. */
test.each([
  ['has not moved', 'A', null, 1],
  ['has moved to a primary', 'B', 'B', 16],
  ['has moved to a replica', 'b', null, 1],
  ['accepts no connections', '-', null, 1],
  ['is balanced over primaries', 'BBBA', null, 4],
  ['is balanced over other primaries', 'BC', null, 2],
  ['is balanced over a primary and its replicas', 'Bc', null, 2],
])('an address that %s', async (_, cycle, expected, connections) => {
  let count = 0;
  const found = await findNewPrimary(
    () => {
      const letter = cycle.charAt(count % cycle.length);
      count += 1;
      if (letter === '-') return Promise.reject(new Error('refused'));
      return Promise.resolve({ server: letter.toUpperCase(), isPrimary: letter === letter.toUpperCase() });
    },
    (server) => server === 'A',
  );
  expect([found, count]).toEqual([expected, connections]);
});

test.each([
  ['leads to one server', 'AAAAAAAAAAAAAAAA', false],
  ['moves meanwhile', 'AAABBBBBBBBBBBBB', false],
  ['moves and returns', 'AAABBBBBAAAAAAAA', false],
  ['stops accepting connections', 'AB-ABABABABABABA', false],
  ['takes two servers in turn', 'ABABABABABABABAB', true],
  ['prefers one server', 'AAAABAAAAAAABAAA', true],
])('whether an address that %s is balanced', async (_, servers, expected) => {
  let count = 0;
  const probe = (): Promise<{ server: string }> => {
    const server = servers.charAt(count++);
    return server === '-' ? Promise.reject(new Error('refused')) : Promise.resolve({ server });
  };
  expect(await isBalanced(probe)).toBe(expected);
});
