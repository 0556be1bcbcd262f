import {
  databaseOf,
  RESET_REMEDY,
  StrandlineError,
  type Logger,
  type SourceIdentity,
} from '@strandline/core';
import { checkpointsOf, PipelineError, type PipelineConfig } from '@strandline/delivery';

/*
 * A pipeline without an offset and a checkpoint looks new, and a new pipeline skips the rows that are in the table. These checks look
 * for signs that only a name has changed: that of the SQL store, of the database or server, or of the pipeline itself.
 */

/** Throws if the pipeline's tables are among the application's, where `deadLetters` has them unless it is given a schema. */
export async function refuseOtherStore({ name, source }: PipelineConfig): Promise<void> {
  const database = databaseOf(source);
  const store = database?.store('application');
  try {
    if (((await store?.checkpoints?.load(name).catch(unlessTransient)) ?? null) === null) return;
  } finally {
    await store?.close();
  }
  throw new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `The pipeline ${name} has its dead letters and progress among the application's tables, and not where defaults looks for them.`,
    `Keep deadLetters: deadLetters({ ${database?.kind ?? ''}: { url } }) in the config, beside defaults.`,
  );
}

/**
 * Throws if the database has the pipeline's history, or may have replaced one in which the pipeline has run.
 *
 * @param isConfirmed a set-up has found the outbox empty, or an operator has reset the pipeline
 */
export async function refuseMovedPipeline(
  { name, history, environment, offsets }: PipelineConfig,
  isConfirmed: boolean,
  log: Logger,
): Promise<void> {
  if (((await history?.store.state(name))?.spans.length ?? 0) > 0)
    throw new PipelineError(
      'PIPELINE_STORE_BEHIND',
      `The SQL store has a history of the pipeline ${name}, but no record of its progress.`,
      `Restore all tables of the SQL store from one backup. ${RESET_REMEDY}`,
    );
  const former = (await environment?.formerOffset().catch(unlessTransient)) ?? null;
  if (former === null) return;
  const problem = `This database has no record of the pipeline ${name}, but may have replaced the one whose offset is ${former.pipeline.replace(/\/$/, '')} in ${offsets.name}.`;
  const remedy =
    'If it was moved, renamed or restored, bring the SQL store along, and continue with `strandline verify --repair`.';
  if (isConfirmed) log.warn({ remedy }, `${problem} Starting as a new environment.`);
  else
    throw new PipelineError(
      'PIPELINE_IDENTITY',
      `${problem} A first start would skip the undelivered rows.`,
      `${remedy} If it is another environment, run \`strandline setup --reset\` to confirm that.`,
    );
}

/** Warns of each pipeline that has read this outbox and does not run, as after a renaming. It is only a hint, so a failure is ignored. */
export async function warnOfInactivePipelines(
  config: PipelineConfig,
  here: SourceIdentity,
  log: Logger,
): Promise<void> {
  const { name, offsets } = config;
  const owners =
    (await checkpointsOf(config)
      ?.list()
      .catch(() => [])) ?? [];
  const saved = await offsets.list().catch(() => []);
  const known = new Map([
    // The offset store may also have the pipelines of another MySQL server.
    ...saved
      .filter(({ offset }) => offset.identity['server'] === here['server'])
      .map(({ pipeline, offset }) => [pipeline.replace(/\/.*/, ''), offset.identity] as const),
    ...owners.flatMap(({ pipeline, checkpoint }) =>
      checkpoint ? [[pipeline, checkpoint.identity] as const] : [],
    ),
  ]);
  for (const [other, identity] of known) {
    const isSameOutbox = ['system', 'database', 'table', 'outboxes'].every(
      (field) => identity[field] === here[field],
    );
    if (other === name || !isSameOutbox || 'replay' in identity) continue;
    const reports = await offsets.instances.list(other).catch(() => []);
    if (reports.some(({ state }) => state !== 'failed' && state !== 'stopped')) continue;
    const { slot } = identity;
    log.warn(
      { inactive: other, slot },
      `This is the first start of ${name}. The pipeline ${other} has read the same outbox, and is not running. ` +
        `If you have renamed it, go back to the name ${other}: its undelivered events and dead letters are not carried over. ` +
        `If it is retired, run strandline destroy with its config${slot === undefined ? '' : ', because its slot retains WAL'}.`,
    );
  }
}

/** This user may be denied a look at what belongs to others. */
function unlessTransient(error: unknown): null {
  if (error instanceof StrandlineError && !error.transient) return null;
  throw error;
}
