import {
  advise,
  givingUp,
  strandline,
  type Remedy,
  forPipeline,
  joined,
  pasteable,
  type HeldBack,
  type RemedyLike,
} from '@strandline/core';

/**
 * Adds a remedy to the reason. The pipeline that holds back the rows is rarely the one that prunes, so each command names it.
 */
export function withRemedy(held: HeldBack, remedy: RemedyLike, pipeline: string): HeldBack {
  const both = joined([{ remedy: held.why, commands: held.commands ?? [] }, remedy], '. ');
  const { remedy: why, ...commands } = pasteable(forPipeline(both, pipeline), pipeline);
  return { ...held, why, ...commands };
}

/** The caller names the pipeline in this command: it is not the one that prunes or erases. */
export const RETIRE: Remedy = givingUp(
  advise`If it is retired, run ${strandline('destroy')}, with a config that defines it.`,
  'its undelivered events and dead letters',
);
