import { describe, expect, it } from 'vitest';
import { validate } from '../../src/inbox/common/options.js';

describe('the options of an inbox', () => {
  it('have defaults', () => {
    expect(validate({})).toEqual({
      name: null,
      detectFailover: true,
      severalEnvironments: false,
      table: { schema: null, name: 'strandline_inbox' },
      create: true,
      keep: 86_400_000,
      shareTransactions: false,
    });
  });

  it('take a duration with a unit', () => {
    expect(validate({ keep: '2h' }).keep).toBe(7_200_000);
  });

  it('accept a table name with or without a schema, unchanged', () => {
    expect(validate({ table: 'My Inbox' }).table).toEqual({ schema: null, name: 'My Inbox' });
    expect(validate({ table: 'shop.in"box' }).table).toEqual({ schema: 'shop', name: 'in"box' });
  });

  it.each([
    ['name', { name: 'Shop' }],
    ['name', { name: '' }],
    ['table', { table: '' }],
    ['table', { table: 'a.b.c' }],
    ['table', { table: 'x'.repeat(51) }],
    ['keep', { keep: 999 }],
    ['keep', { keep: Infinity }],
    ['create', { create: 'yes' as unknown as boolean }],
  ])('name the invalid field %s in %o', (field, options) => {
    expect(() => validate(options)).toThrow(expect.objectContaining({ code: 'INBOX_CONFIG' }));
    expect(() => validate(options)).toThrow(`inbox.${field} is`);
  });

  it('reject unknown fields', () => {
    expect(() => validate({ kept: 5 } as object)).toThrow(expect.objectContaining({ code: 'INBOX_CONFIG' }));
  });
});
