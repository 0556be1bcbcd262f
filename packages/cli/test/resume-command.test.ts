import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { commandOf } from '../src/commands/replay/options.js';

test.each(["it's $HOME", '--help', 'a\tb\r\n', "\n\n'a\n%\n\n", '\u001b[31m\u202e1'])(
  'the command that resumes a rebuild has its environment, and the key %j',
  (key) => {
    const command = commandOf({ key, dotenv: '.env.staging' });
    expect(command).toMatch(/^[ -~]*$/);
    const words = execFileSync('sh', ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8' }).split('\0');
    expect(words.slice(2, -1)).toEqual(['--dotenv=.env.staging', `--key=${key}`]);
  },
);
