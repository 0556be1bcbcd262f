import { NO_CONTROLS, type Finding, type PipelineOffsets, type Source } from '@strandline/core';
import { Ansis } from 'ansis';
import { describe, expect, test } from 'vitest';
import { examine } from '../src/inspect/examine.js';
import { examinationText, summaryText } from '../src/inspect/examination-text.js';
import { ScriptedPipeline } from './scripted-pipeline.js';

const good: Finding = {
  check: 'redis-role',
  result: 'pass',
  found: 'a primary',
  why: 'It must be.',
  remedy: null,
};
const bad: Finding = {
  check: 'redis-eviction',
  result: 'fail',
  found: 'allkeys-lru',
  why: 'An offset must stay.',
  remedy: 'redis-cli CONFIG SET maxmemory-policy noeviction',
};

const unreachable = Object.assign(new Error('It is unreachable. Start it.'), {
  code: 'PG_UNREACHABLE',
  remedy: 'Start it.',
});

function pipeline(offsets: Partial<PipelineOffsets>, source: Partial<Source>): ScriptedPipeline {
  const empty = { list: () => Promise.resolve([]) };
  return new ScriptedPipeline('orders', {
    offsets: {
      load: () => Promise.resolve(null),
      instances: empty,
      bookmarks: empty,
      controls: { load: () => Promise.resolve(NO_CONTROLS) },
      ...offsets,
    } as PipelineOffsets,
    source: { inspect: () => Promise.reject(unreachable), ...source } as Source,
    bookmarks: { diagnose: () => Promise.resolve([]) } as unknown as ScriptedPipeline['bookmarks'],
  });
}

describe('doctor', () => {
  test('combines the findings of the store and the source', async () => {
    const { findings } = await examine(
      pipeline(
        { diagnose: () => Promise.resolve([good]) },
        { diagnose: () => Promise.resolve([{ ...good, check: 'postgres-slot' }]) },
      ),
    );
    expect(findings.map(({ check }) => check)).toEqual(['postgres-slot', 'redis-role']);
  });

  test('passes the saved offset and the lag to the source', async () => {
    const asked: unknown[] = [];
    const offset = {
      watermark: 'p1',
      completed: [],
      epoch: 1,
      savedAt: new Date(Date.now() - 60_000).toISOString(),
    };
    await examine(
      pipeline(
        { load: () => Promise.resolve(offset as never) },
        {
          diagnose: (request) => {
            asked.push(request);
            return Promise.resolve([]);
          },
        },
      ),
    );
    expect(asked).toMatchObject([{ pipeline: 'orders', offset: { watermark: 'p1' } }]);
    expect(Math.round((asked[0] as { lag: number }).lag)).toBe(60);
  });

  test('reports a component that cannot be queried as failed, and still checks the others', async () => {
    const { findings } = await examine(
      pipeline({ diagnose: () => Promise.resolve([good]) }, { diagnose: () => Promise.reject(unreachable) }),
    );
    expect(findings).toMatchObject([
      {
        check: 'source',
        result: 'fail',
        found: 'cannot query the source: PG_UNREACHABLE',
        remedy: unreachable.message,
      },
      good,
    ]);
  });

  test('reports nothing for components without checks', async () => {
    const examination = await examine(pipeline({}, {}));
    expect(examination).toEqual({ pipeline: 'orders', findings: [] });
  });

  const examination = {
    pipeline: 'orders',
    findings: [
      { place: 'offsets', ...good },
      { place: 'offsets', ...bad },
      { place: 'source', ...good, check: 'postgres-slot' },
    ],
  } as const;

  test('groups by component with failures first, and prints the reason and remedy of each problem', () => {
    expect(examinationText([examination], new Ansis(0), true)).toBe(
      [
        'orders',
        '  source',
        '    pass  postgres-slot   a primary',
        '  offsets',
        '    fail  redis-eviction  allkeys-lru',
        '          An offset must stay.',
        '          redis-cli CONFIG SET maxmemory-policy noeviction',
        '    pass  redis-role      a primary',
        '',
      ].join('\n'),
    );
    expect(summaryText([examination, examination])).toBe('1 fail, 0 warn, 2 pass\n');
  });

  test('keeps the line breaks of a remedy, and escapes control characters', () => {
    const script = {
      place: 'deadLetters',
      ...bad,
      found: 'a\u001b[2Jb',
      remedy: 'create table a;\ncreate table b;',
    } as const;
    expect(examinationText([{ pipeline: 'orders', findings: [script] }], new Ansis(0))).toBe(
      [
        'orders',
        '  dead letters',
        '    fail  redis-eviction  a\\u001b[2Jb',
        '          An offset must stay.',
        '          create table a;',
        '          create table b;',
        '',
      ].join('\n'),
    );
  });

  test('omits the checks that passed, and says a shared finding once, with the remedy of each pipeline', () => {
    const own = {
      place: 'source',
      ...bad,
      check: 'postgres-slot',
      found: 'lost',
      remedy: 'Repair it.',
    } as const;
    const others = [
      { pipeline: 'mail', findings: [...examination.findings, own] },
      { pipeline: 'view', findings: [{ place: 'offsets', ...bad, remedy: 'Move view.' }] },
      { pipeline: 'sound', findings: [{ place: 'offsets', ...good }] },
    ] as const;
    expect(examinationText([examination, ...others], new Ansis(0)).split('\n')).toEqual([
      'orders, mail, view',
      '  offsets',
      '    fail  redis-eviction  allkeys-lru',
      '          An offset must stay.',
      '          redis-cli CONFIG SET maxmemory-policy noeviction',
      '          Move view.',
      '',
      'mail',
      '  source',
      '    fail  postgres-slot  lost',
      '          An offset must stay.',
      '          Repair it.',
      '',
    ]);
    expect(examinationText(others.slice(2), new Ansis(0))).toBe('');
  });

  test('includes the findings of the dead-letter store and of each handler', async () => {
    const scripted = pipeline({}, {});
    const asked: unknown[] = [];
    Object.assign(scripted, {
      deadLetters: {
        counts: () => Promise.resolve(null),
        diagnose: () => Promise.resolve([{ ...good, check: 'letters-tables' }]),
      },
      handlerParts: [
        {
          diagnose: (request: unknown) => {
            asked.push(request);
            return Promise.resolve([{ ...good, check: 'inbox-table' }]);
          },
        },
        { diagnose: () => Promise.reject(unreachable) },
        { close: () => Promise.resolve() },
      ],
    });
    const { findings } = await examine(scripted);
    expect(findings).toMatchObject([
      { place: 'deadLetters', check: 'letters-tables' },
      { place: 'handler', check: 'inbox-table' },
      {
        place: 'handler',
        check: 'handler',
        result: 'fail',
        found: 'cannot query the handler: PG_UNREACHABLE',
      },
    ]);
    expect(asked).toMatchObject([{ pipeline: 'orders' }]);
  });
});
