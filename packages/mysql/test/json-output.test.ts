import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { JsonOutput } from '../src/protocol/json-output.js';

it('writes any bytes as JSON.stringify writes their text, also beyond its first buffer', async () => {
  const text = fc.oneof(fc.uint8Array({ maxLength: 64 }), fc.string({ unit: 'binary' }));
  const output = new JsonOutput();
  await fc.assert(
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

it('finds each byte that needs an escape, wherever it lies in a word of a long string', () => {
  const output = new JsonOutput();
  for (const filler of [0x21, 0x7f, 0xff])
    for (let byte = 0; byte <= 0xff; byte += 1)
      for (const at of [0, 1, 2, 3, 19, 20, 22]) {
        const bytes = Buffer.alloc(24, filler).subarray(1);
        bytes[at] = byte;
        output.clear();
        output.string(bytes, 0, bytes.length);
        expect(output.toString()).toBe(JSON.stringify(bytes.toString()));
      }
});
