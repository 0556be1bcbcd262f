import { definePipeline, hashedKey, type PipelineOptions } from '@strandline/pipeline';
import { memoryOffsets } from '@strandline/stores/local';
import { ScriptedPartitions } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { groupLabelOf } from '../src/metrics/group-label.js';

const labelOf = (logKeys: NonNullable<PipelineOptions['logKeys']>) =>
  groupLabelOf(
    definePipeline({
      name: 'crm',
      source: new ScriptedPartitions(1).source(),
      offsets: memoryOffsets(),
      handle: () => undefined,
      logKeys,
    }),
  );

test('a plain label has no control character, and no two names share one', () => {
  expect(['acme', 'a\u001b', 'a\\u001b', '\u202e😀'].map(labelOf('plain'))).toEqual([
    'acme',
    'a\\u001b',
    'a\\u005cu001b',
    '\\u202e😀',
  ]);
});

test("a hashed label is the log's", () => {
  const secret = 'a secret of enough length';
  expect([labelOf('hashed')('acme'), labelOf({ secret })('acme')]).toEqual([
    hashedKey('acme', 'crm'),
    hashedKey('acme', secret),
  ]);
});

test("with 'none', labels are distinct and stable, and cannot be computed from the name", () => {
  const label = labelOf('none');
  expect(
    new Set([label('acme'), labelOf('none')('acme'), label('globex'), hashedKey('acme', 'crm'), 'acme']).size,
  ).toBe(4);
});
