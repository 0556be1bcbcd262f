import { expect, test } from 'vitest';
import { isVerbose, parseLevel } from '../src/output/log.js';
import { readable } from '../src/output/readable-log.js';

test.each([
  ['info', 'info'],
  ['WARN', 'warn'],
  ['silent', 'silent'],
  ['', 'info'],
])('the level %j is %s', (text, level) => {
  expect(parseLevel(text)).toBe(level);
});

test.each(['verbose', 'toString', '30', ' info'])('%j is not a level', (text) => {
  expect(() => parseLevel(text)).toThrow('Use one of trace, debug');
});

test('debug and trace print stack traces', () => {
  expect((['trace', 'debug', 'info', 'silent'] as const).filter(isVerbose)).toEqual(['trace', 'debug']);
});

test('a line for a terminal has the error with its cause and remedy, and no text of a user can forge another', () => {
  const stack =
    'Error: no\n    at handle (a.ts:1:1)\n    at run (node:async_hooks:1:1)\ncaused by: TypeError: down\n    at send (b.ts:2:2)';
  const entry = {
    ...{
      level: 50,
      time: 0,
      pid: 1,
      hostname: 'h',
      name: 'strandline',
      pipeline: 'mail',
      key: 'a\u001b[2J\nb',
    },
    ...{ remedy: 'Run `strandline retry-all`.', commands: [{ args: ['retry-all'] }] },
    err: { type: 'Error', code: 'E_MAIL', message: 'no\u001b[2J\nINFO: down', stack },
    msg: 'parked\nINFO',
  };
  expect(readable(`${JSON.stringify(entry)}\n`).split('\n')).toEqual([
    expect.stringMatching(/^\[[\d:]{8}\] ERROR: mail: parked\\\w+INFO \{"key":"a\\u001b\[2J\\nb"\}$/),
    '    Error E_MAIL: no\\u001b[2J',
    '    INFO',
    '        at handle (a.ts:1:1)',
    '    caused by: TypeError: down',
    '        at send (b.ts:2:2)',
    '    Run `strandline retry-all`.',
    '',
  ]);
});

test.each(['strandline: CONFIG: It is wrong.\n', '{"level": cut\n'])(
  '%j is not a line of the log',
  (text) => {
    expect(readable(text)).toBe(text);
  },
);
