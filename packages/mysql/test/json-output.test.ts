import fc from 'fast-check';
import { expect, it } from 'vitest';
import { JsonOutput } from '../src/protocol/json-output.js';

it('writes any bytes as JSON.stringify writes their text, also beyond its first buffer', () => {
  const text = fc.oneof(fc.uint8Array({ maxLength: 64 }), fc.string({ unit: 'binary' }));
  const output = new JsonOutput();
  fc.assert(
    fc.property(text, fc.constantFrom(1, 2, 2_000), (content, times) => {
      const bytes = Buffer.concat(Array.from({ length: times }, () => Buffer.from(content)));
      output.clear();
      output.ascii('[');
      output.string(Buffer.concat([Buffer.from('<'), bytes, Buffer.from('>')]), 1, 1 + bytes.length);
      output.ascii(']');
      expect(output.toString()).toBe(JSON.stringify([bytes.toString()]));
    }),
  );
});
