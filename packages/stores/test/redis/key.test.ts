import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { keyOf } from '../../src/redis/key.js';

const name = fc.oneof(
  fc.string({ unit: 'binary', minLength: 1 }),
  fc.string({ unit: fc.constantFrom('{', '}', '%', '7', 'B', ':', 'a'), minLength: 1 }),
);

it('a key shows an ordinary name unchanged', () => {
  expect(keyOf('strandline', 'shop', 'offset')).toBe('strandline:{shop}:offset');
});

it('different pipelines have different keys', async () => {
  await fc.assert(
    fc.property(name, name, (a, b) => {
      expect(keyOf('p', a, 'offset') === keyOf('p', b, 'offset')).toBe(a === b);
    }),
  );
});

it('the hash tag is the whole name of the pipeline', async () => {
  await fc.assert(
    fc.property(name, (pipeline) => {
      const key = keyOf('p', pipeline, 'offset');
      const tag = key.slice(key.indexOf('{') + 1, key.indexOf('}'));
      expect(decodeURIComponent(tag)).toBe(pipeline);
      expect(key).toBe(`p:{${tag}}:offset`);
    }),
  );
});
