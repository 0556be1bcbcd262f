import { expect, test } from 'vitest';
import { recognizeAcrossCopies } from '../src/errors/across-copies.js';

function copy() {
  class Base extends Error {}
  class Shared extends Base {}
  class Own extends Base {}
  recognizeAcrossCopies(Base, 'Base');
  recognizeAcrossCopies(Shared, 'Shared');
  return { Base, Shared, Own };
}

test('a class accepts the instances of its namesake in another copy, and its subclasses do not', () => {
  const [ours, theirs] = [copy(), copy()];
  const acceptedBy = (value: unknown): string[] =>
    Object.entries(ours).flatMap(([name, type]) => (value instanceof type ? [name] : []));
  expect(acceptedBy(new theirs.Base())).toEqual(['Base']);
  expect(acceptedBy(new theirs.Shared())).toEqual(['Base', 'Shared']);
  expect(acceptedBy(new theirs.Own())).toEqual(['Base']);
  expect(acceptedBy(new ours.Own())).toEqual(['Base', 'Own']);
  for (const other of [new Error('other'), ours.Base, null, 'text']) expect(acceptedBy(other)).toEqual([]);
});
