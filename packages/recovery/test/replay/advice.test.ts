import { forPipeline, pasteable, strandline, type Remedy } from '@strandline/core';
import { problemOf } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { blockers } from '../../src/prune/blockers.js';
import { sentenceFrom, withFlags } from '../../src/replay/report/advice.js';
import {
  gapError,
  partialRebuildError,
  sentenceOf,
  unclearDiscardError,
} from '../../src/replay/report/incomplete.js';

const stretch = { step: null, after: '1', through: '2' };
const argsOf = ({ commands = [] }: Remedy): string[] => commands.map(({ args }) => args.join(' '));

test('the last resort of a rebuild names its own hold', () => {
  expect(argsOf(gapError(stretch, { mode: 'rebuild', name: 'fix' }))).toEqual([
    'verify --repair',
    'keys release replay:fix',
  ]);
});

test("the advice in a range's sentences becomes the first remedy of the error that quotes them", () => {
  const error = partialRebuildError([sentenceOf({ cause: 'gap', stretch })], {
    name: 'fix',
  });
  expect(problemOf(error)).not.toContain('strandline');
  expect(error.remedy).toMatch(/^If the log was lost/);
  expect(argsOf(error)).toEqual(['verify --repair', 'keys release replay:fix']);
});

test('a stored sentence gets its flags when it is shown', () => {
  const error = unclearDiscardError({ id: '1', key: 'a b', position: '1' });
  expect(withFlags(sentenceFrom(error, 'a b'), 'orders', { key: 'a b' })).toContain(
    "`strandline rebuild --key 'a b' --allow-incomplete --pipeline orders`",
  );
});

test('a command for another pipeline keeps that name', () => {
  const alone = { program: 'strandline', hasSeveral: false } as const;
  expect(argsOf(pasteable(forPipeline(strandline('verify'), 'mails'), 'orders', alone))).toEqual([
    'verify --pipeline mails',
  ]);
});

test('pruning names the pipeline that holds it back in each command, and says what retiring it gives up', async () => {
  const pruner = {
    outbox: 'outbox',
    relationOf: () => 'reads' as const,
    heldBack: () =>
      Promise.resolve([
        {
          who: 'pipeline mails',
          at: null,
          why: 'run `strandline doctor`',
          commands: strandline('doctor').commands ?? [],
        },
      ]),
  };
  const mails = {
    pipeline: 'mails',
    identity: {},
    offset: { identity: {}, completed: [], epoch: 1, revision: 1, savedAt: '', watermark: '1' },
    atCheckpoint: false,
  };
  const [awaited, behind] = await blockers(pruner, '2', [mails], [], ['billing']).then((all) => [
    all.find(({ commands }) => commands),
    all.at(-1),
  ]);
  expect(awaited?.why).toMatch(/`strandline destroy --pipeline billing`.* This gives up /);
  expect(awaited?.commands).toEqual([
    { args: ['destroy', '--pipeline', 'billing'], when: null, givesUp: 'unknown' },
  ]);
  expect(behind?.why).toBe('run `strandline doctor --pipeline mails`');
});
