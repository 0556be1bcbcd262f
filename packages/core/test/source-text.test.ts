import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { alwaysReadsInput } from '../src/mistakes/source-text.js';

test.each([
  ['e => save(e.id)', 'event'],
  ['async function handle(e, ctx) { await begin("?"); if (e.type) save() }', 'event'],
  ['({ id }, { log }) => log(id)', 'event'],
  ['(e) => { for (const line of e.payload) save(line) }', 'event'],
  ['(e) => { for (const one of e) save(one.id) }', 'batch'],
  ['(e) => e.map(save)', 'batch'],
  ['(e) => save(e[0].id)', 'batch'],
  ['(e) => save(e, other.e.id, e.identity)', ''],
  ['(tx, e) => e.id', ''],
  ['(e) => save(e, "e.id" /* e.id */)', ''],
  ['(e) => { if (debug()) log(e.id); save(e) }', ''],
  ['(e) => { if (save(e)) return; log(e.id) }', ''],
  ['(e) => { try { save(e) } catch { log(e.id) } }', ''],
  ['(e) => save(e).catch(() => e.id)', ''],
  ['(e) => save(e, function () { e.id })', ''],
  ['(e) => save(e) || log?.(e.id)', ''],
  ['((e) => e.id).bind(null)', ''],
])('%s certainly reads an input of the kind "%s"', (text, kind) => {
  const handler = runInNewContext(`(${text})`) as object;
  expect(['event', 'batch'].filter((one) => alwaysReadsInput(handler, 0, one === 'batch')).join()).toBe(kind);
});
