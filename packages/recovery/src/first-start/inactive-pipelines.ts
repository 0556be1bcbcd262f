import {
  compareIdentities,
  parseIdentity,
  question,
  warning,
  type Logger,
  type SourceIdentity,
} from '@strandline/core';
import { checkpointsOf, isOfReplay, type PipelineConfig } from '@strandline/delivery';

/** Warns of each pipeline that has read this outbox and does not run, as after a renaming. It is only a hint, so a failure is ignored. */
export async function warnOfInactivePipelines(
  config: PipelineConfig,
  here: SourceIdentity,
  log: Logger,
): Promise<void> {
  const { name, offsets } = config;
  const owners = await orNone(() => checkpointsOf(config)?.list());
  const saved = await orNone(() => offsets.list());
  const known = new Map([
    // The offset store may also have the pipelines of another MySQL server.
    ...saved
      .filter(({ offset }) => compareIdentities(offset.identity, here, 'server') === 'same')
      .map(({ pipeline, offset }) => [pipeline.replace(/\/.*/, ''), offset.identity] as const),
    ...owners.flatMap(({ pipeline, checkpoint }) =>
      checkpoint ? [[pipeline, checkpoint.identity] as const] : [],
    ),
  ]);
  for (const [other, identity] of known) {
    const isSameOutbox = compareIdentities(identity, here, 'log', 'table', 'outboxes') === 'same';
    if (other === name || !isSameOutbox || isOfReplay(identity)) continue;
    const reports = await orNone(() => offsets.instances.list(other));
    if (reports.some(({ state }) => state !== 'failed' && state !== 'stopped')) continue;
    const { slot } = parseIdentity(identity);
    log.warn(
      {
        inactive: other,
        slot,
        ...warning(
          'PIPELINE_IDENTITY',
          question(
            `Was ${other} renamed, or is it retired?`,
            [
              'it was renamed',
              `go back to the name ${other}: its undelivered events and dead letters are not carried over.`,
            ],
            // This config may no longer define it, so no command of this one can be printed.
            [
              'it is retired',
              `destroy it with its own config${slot === undefined ? '' : ', because its slot retains WAL'}.`,
            ],
          ),
        ),
      },
      `This is the first start of ${name}. The pipeline ${other} has read the same outbox, and is not running.`,
    );
  }
}

/** A user's store may throw instead of rejecting, as one does that has left the method unimplemented. */
async function orNone<T>(list: () => Promise<readonly T[]> | undefined): Promise<readonly T[]> {
  try {
    return (await list()) ?? [];
  } catch {
    return [];
  }
}
