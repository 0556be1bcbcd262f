import {
  advise,
  MOVED_HERE,
  question,
  strandline,
  StrandlineError,
  type IdentityMismatch,
  type RemedyLike,
} from '@strandline/core';
import type { OffsetComparison, Facts, Intent, Objection } from '../facts.js';

/**
 * Refuses a command from a config whose source is not the one that the pipeline's offset belongs to, such as staging's when it
 * shares Redis and the pipeline's name with production.
 */
export function foreignOffset(intent: Intent, facts: Facts): Objection | null {
  const { comparison } = facts;
  if (comparison instanceof StrandlineError) throw comparison;
  if (comparison.kind !== 'mismatch') return unverified(intent, facts, comparison);
  return foreign(
    facts,
    comparison.mismatch,
    advise`run ${strandline('doctor')}, which says how to move the offset.`,
  );
}

/** Replacing the offset is also how a pipeline follows a source that has moved. With `--force` it works while a server is down. */
export function replacedOffset(intent: Intent, facts: Facts): Objection | null {
  const { comparison } = facts;
  if (comparison instanceof StrandlineError) {
    if (intent === 'force') return null;
    throw comparison;
  }
  if (comparison.kind !== 'mismatch') {
    const objection = unverified(intent, facts, comparison);
    return intent === 'force' && objection?.refuses === true ? null : objection;
  }
  const { mismatch } = comparison;
  if (!mismatch.mayHaveMoved && intent !== 'force')
    return foreign(
      facts,
      mismatch,
      'repeat this command with --force, which assigns the offset to this source.',
    );
  if (facts.isBeingSaved)
    return foreign(facts, mismatch, 'stop the pipeline first, because it is still running there.');
  const { differences } = mismatch;
  return { refuses: false, problem: 'The saved offset belongs to another source.', remedy: '', differences };
}

/** Commands on the SQL store keep working while the offset store is down, and all do while the source is down for everyone. */
function unverified(
  intent: Intent,
  facts: Facts,
  comparison: Exclude<OffsetComparison, { kind: 'mismatch' }>,
): Objection | null {
  if (comparison.kind === 'none') return null;
  const warning = { refuses: false, remedy: '', cause: comparison.cause };
  if (comparison.kind === 'offset store down')
    return { ...warning, problem: "Cannot read the offset; the source's identity is not checked." };
  if (intent === 'stop' || !facts.isSourceReached)
    return {
      ...warning,
      problem: 'Cannot reach the source; only its configured names were compared with the offset.',
    };
  return {
    refuses: true,
    problem: `This config cannot reach its source, while the running pipeline ${facts.config.pipeline} reaches its own: they may be different sources.`,
    remedy: 'Run the command where the source can be reached. Pausing and holding keys work without it.',
    cause: comparison.cause,
  };
}

function foreign({ config }: Facts, { differences }: IdentityMismatch, ifMoved: RemedyLike): Objection {
  return {
    refuses: true,
    problem: `The pipeline ${config.pipeline} in ${config.offsetStore} belongs to another source: ${differences.join('; ')}.`,
    ...question(
      'Why does this config read another source?',
      ['its connection is wrong', 'correct it.'],
      // Another pipeline name would separate them too, but it makes a pipeline that has only moved skip its undelivered events.
      ['this is another environment', 'give it its own keyPrefix or directory for the offsets.'],
      [MOVED_HERE, ifMoved],
    ),
  };
}
