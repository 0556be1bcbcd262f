import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { failWith, StrandlineError } from '../src/index.js';
import {
  advise,
  asAnswer,
  givingUp,
  makePasteable,
  movedOrCopied,
  pasteable,
  question,
  strandline,
  type Invocation,
} from '../src/remedy/index.js';

const STAGING = {
  program: 'strandline',
  config: 'a b.ts',
  dotenv: '.env.staging',
  hasSeveral: true,
  hasOneDatabase: true,
} as const;
const MOVED_OR_COPIED = question(
  'Has it moved, or is this a copy?',
  ['it has moved', advise`run ${strandline('verify', '--repair')}.`],
  ['it is a copy', givingUp(advise`run ${strandline('setup', '--reset')}.`, 12)],
);

describe('a remedy', () => {
  it('has a line and a command for each answer, and says what a command gives up', () => {
    expect(MOVED_OR_COPIED).toEqual({
      remedy: [
        'Has it moved, or is this a copy?',
        '- If it has moved: run `strandline verify --repair`.',
        '- If it is a copy: run `strandline setup --reset`. This gives up 12 undelivered events.',
      ].join('\n'),
      commands: [
        { args: ['verify', '--repair'], when: 'it has moved', givesUp: 0 },
        { args: ['setup', '--reset'], when: 'it is a copy', givesUp: 12 },
      ],
    });
  });

  it('becomes one answer of another question, and never with the reset of a copy', () => {
    const repair = advise`run ${strandline('verify', '--repair')}.`;
    const asked = question('Is it to stay?', ['it lags', 'wait.'], ['it has moved', repair]);
    for (const given of [advise`Run ${strandline('verify', '--repair')}.`, asked, movedOrCopied('a', repair)])
      expect(asAnswer(given)).toMatchObject({
        remedy: repair.remedy,
        commands: [{ args: ['verify', '--repair'] }],
      });
    expect(asAnswer(movedOrCopied('a', 'restore it.'))).toEqual({ remedy: 'restore it.' });
  });

  it('says so in words if the number is unknown, and says nothing if it is 0', () => {
    const steps = advise`Run ${strandline('offsets', 'reset')} and ${strandline('offsets', 'set', 'now')}.`;
    const { remedy, commands } = givingUp(steps, 'the unread events');
    expect(remedy).toMatch(/now`\. This gives up the unread events\.$/);
    expect(commands?.map(({ givesUp }) => givesUp)).toEqual([0, 'unknown']);
    expect(givingUp(steps, 0)).toEqual(steps);
  });

  it('keeps its commands in an error, in one that wraps it, and in a finding', () => {
    const error = new StrandlineError('A', 'It failed.', MOVED_OR_COPIED);
    const wrapped = new StrandlineError('B', 'So did this.', error, { causeCode: error.code });
    expect(wrapped.message).toBe(`So did this. ${MOVED_OR_COPIED.remedy}`);
    expect(failWith(wrapped)).toEqual({
      result: 'fail',
      found: 'B: So did this.',
      causeCode: 'A',
      ...MOVED_OR_COPIED,
    });
  });
});

describe('a pasteable command', () => {
  const argsOf = (args: string[], pipeline: string, invocation: Invocation = STAGING) =>
    pasteable(strandline(...args), pipeline, invocation).commands?.[0]?.args.join('|');

  it.each([
    [['doctor'], 'doctor|--config|a b.ts|--dotenv|.env.staging|--pipeline|orders'],
    [['setup'], 'setup|--config|a b.ts|--dotenv|.env.staging'],
    [['setup', '--reset'], 'setup|--reset|--config|a b.ts|--dotenv|.env.staging|--pipeline|orders'],
    [['destroy', '--pipeline', 'old'], 'destroy|--config|a b.ts|--dotenv|.env.staging|--pipeline|old'],
    [['init'], 'init'],
    [
      ['keys', 'release', '--', '--config'],
      'keys|release|--config|a b.ts|--dotenv|.env.staging|--pipeline|orders|--|--config',
    ],
  ])('gets the flags that %j needs', (args, expected) => {
    expect(argsOf(args, 'orders')).toBe(expected);
  });

  it('names no pipeline in a config that has one', () => {
    expect(argsOf(['doctor'], 'orders', { program: 'strandline', hasSeveral: false })).toBe('doctor');
  });

  it('sets up one pipeline if the others read another database', () => {
    expect(argsOf(['setup'], 'orders', { program: 'strandline', hasSeveral: true })).toBe(
      'setup|--pipeline|orders',
    );
  });

  it("replaces another process's flags", () => {
    const reported = pasteable(MOVED_OR_COPIED, 'orders', { ...STAGING, program: 'npx strandline' });
    expect(pasteable(reported, 'orders', { program: 'strandline', hasSeveral: true }).remedy).toContain(
      'run `strandline verify --repair --pipeline orders`.',
    );
  });

  it('names the pipeline in the error of an application that runs it', () => {
    const error = new StrandlineError('A', 'It failed.', advise`Run ${strandline('doctor')}.`);
    makePasteable(error, 'orders');
    expect(error.message).toBe('It failed. Run `strandline doctor --pipeline orders`.');
    expect(error.stack).toContain(error.message);
  });

  it('reaches a shell as its list of arguments', async () => {
    const words = await fc.sample(fc.string({ unit: fc.constantFrom(...'a \'"`$&\\*;é-'.split('')) }), {
      seed: 1,
      numRuns: 60,
    });
    const { remedy, commands } = pasteable(strandline('keys', 'release', '--', ...words), 'orders', STAGING);
    const script = `strandline() { printf '%s\\n' "$@"; }; ${remedy.slice(1, -1)}`;
    const received = execFileSync('sh', ['-c', script], { encoding: 'utf8' });
    expect(received.split('\n').slice(0, -1)).toEqual(commands?.[0]?.args);
  });
});
