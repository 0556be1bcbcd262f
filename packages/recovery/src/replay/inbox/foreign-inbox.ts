import { inboxAccessOf, type HandlerEnvironment } from '@strandline/core';
import { errorFields, findInboxRefusal, PipelineError, type PipelineConfig } from '@strandline/delivery';
import type { ReplayRequest } from '../request/options.js';

/** The environment whose events are replayed. A dry run stores none, so it can get null. */
export async function environmentOf(
  { environment }: PipelineConfig,
  { dryRun }: ReplayRequest,
): Promise<HandlerEnvironment | null> {
  return (dryRun ? (await environment?.look())?.identity : await environment?.identity()) ?? null;
}

/**
 * Throws `INBOX_ENVIRONMENT` if the handler's inbox would. Its first event would be too late, because `onReplayStart` usually has
 * the same client, and would clear the other environment's data first. So a rebuild also stops at an inbox that cannot be asked.
 */
export async function refuseForeignInbox(config: PipelineConfig, request: ReplayRequest): Promise<void> {
  const handler = request.userHandler ?? config.code.current?.handle;
  if (config.environment === undefined || inboxAccessOf(handler) === null) return;
  const refusal = await findInboxRefusal(config, [handler], await environmentOf(config, request), (cause) => {
    if (request.mode === 'rebuild' && !request.dryRun) throw unreadable(cause);
    return null;
  });
  if (refusal !== null) throw refusal;
}

/** The inbox's statements have only digests of the events, so their errors can be quoted. */
export function unreadable(cause: unknown): PipelineError {
  return new PipelineError(
    'REPLAY_FAILED',
    `The replay cannot use the table of the handler's inbox: ${errorFields(cause).message.replace(/\.$/, '')}.`,
    "Make the inbox's database reachable, let its user select, insert and delete in that table, and start the same replay again.",
    { cause },
  );
}
