import { pasteable, type Logger, type warning } from '@strandline/core';

/** A warning for both the log and the summary. A warning that needs no action has only its problem. */
export type ReplayWarning = {
  readonly problem: string;
  /** The key that its remedy names, so that the log can mask it. */
  readonly key?: string;
} & Partial<ReturnType<typeof warning>>;

export function logWarning(log: Logger, { problem, ...fields }: ReplayWarning): void {
  log.warn(fields, problem);
}

export function textOf(found: ReplayWarning, pipeline: string): string {
  const { problem, remedy } = pasteable(found, pipeline);
  return remedy === undefined ? problem : `${problem} ${remedy}`;
}
