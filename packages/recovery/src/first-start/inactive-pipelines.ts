import {
  compareIdentities,
  parseIdentity,
  question,
  warning,
  type Logger,
  type SourceIdentity,
} from '@strandline/core';
import { checkpointsOf, isOfReplay, type PipelineConfig } from '@strandline/delivery';

/**
 * At a first start, warns of each other pipeline that has read this outbox and is not running. If `orders` was renamed
 * to `shop`, for example, `shop` starts anew, and the undelivered events of `orders` are left behind. The warning is
 * only a hint, so errors of the stores are ignored.
 */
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
            // The present config may no longer define that pipeline, so there is no command to print.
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

/**
 * Returns an empty list on any error. A user's store may throw synchronously, for example from a method that it has
 * left unimplemented.
 */
async function orNone<T>(list: () => Promise<readonly T[]> | undefined): Promise<readonly T[]> {
  try {
    return (await list()) ?? [];
  } catch {
    return [];
  }
}
