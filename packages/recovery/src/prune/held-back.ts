import { forPipeline, joined, pasteable, type HeldBack, type RemedyLike } from '@strandline/core';

/**
 * Adds a remedy to the reason. The pipeline that holds back the rows is rarely the one that prunes, so each command names it.
 */
export function withRemedy(held: HeldBack, remedy: RemedyLike, pipeline: string): HeldBack {
  const both = joined([{ remedy: held.why, commands: held.commands ?? [] }, remedy], '. ');
  const { remedy: why, ...commands } = pasteable(forPipeline(both, pipeline), pipeline);
  return { ...held, why, ...commands };
}
