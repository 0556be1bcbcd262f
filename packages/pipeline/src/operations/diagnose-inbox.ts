import { failWith, findingsOf, inboxAccessOf, type Finding, type StrandlineError } from '@strandline/core';
import { findInboxRefusal, type PipelineConfig } from '@strandline/delivery';

/** The error with which an inbox would refuse its database. Other checks report a store, a thread or an inbox that cannot be asked. */
export async function inboxRefusal(config: PipelineConfig): Promise<StrandlineError | null> {
  const inboxes = config.code.parts.filter((handler) => inboxAccessOf(handler) !== null);
  const standing = inboxes.length === 0 ? undefined : await config.environment?.look().catch(() => undefined);
  // Until the operator has answered a doubt, it is unknown which environment this is.
  return standing?.doubt === null ? findInboxRefusal(config, inboxes, standing.identity) : null;
}

export async function diagnoseInboxes(config: PipelineConfig): Promise<readonly Finding[]> {
  return findingsOf(
    [
      {
        /** Appears if another environment of the pipeline has recorded effects in the database of an inbox. */
        check: 'inbox-environment',
        why: "The pipeline would stop at its first event, instead of adding its effects to that environment's data.",
        judge: (refusal) => refusal && failWith(refusal),
      },
    ],
    await inboxRefusal(config),
  );
}
