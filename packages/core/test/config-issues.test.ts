import { describe, expect, it } from 'vitest';
import { invalidOptions } from '../src/config/config-issues.js';

describe('a config error names the field and the rule, and never prints a secret', () => {
  it.each<[field: string, value: unknown, message: string, expected: string]>([
    ['serverId', 0, 'must be at least 1', 'mysql.serverId is 0: must be at least 1.'],
    ['serverId', 7n, 'must be a number', 'mysql.serverId is 7: must be a number.'],
    ['url', undefined, 'must be a URL', 'mysql.url is missing: must be a URL.'],
    ['url', 'http://u:hunter2@h', 'must be a MySQL URL', 'mysql.url must be a MySQL URL (got "http://…").'],
    ['url', 'u:hunter2://h', 'must be a MySQL URL', 'mysql.url must be a MySQL URL.'],
    [
      'outbox',
      'mysql://u:hunter2@h',
      'must be an object',
      'mysql.outbox must be an object (got "mysql://…").',
    ],
    ['password', 'hunter2://', 'must be a function', 'mysql.password must be a function.'],
    ['connection', 'hunter2', 'Expected an object.', 'mysql.connection is invalid: Expected an object.'],
  ])('%s = %s', (field, value, message, expected) => {
    expect(invalidOptions('mysql', { [field]: value }, [{ path: [field], message }])).toMatchObject([
      { message: expected },
    ]);
  });
});
