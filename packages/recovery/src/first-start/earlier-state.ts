import { databaseOf, resetRemedy, StrandlineError, type Logger, type SourceIdentity } from '@strandline/core';
import { checkpointsOf, PipelineError, type FormerOffset, type PipelineConfig } from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { beganEmpty } from '../repair/baseline.js';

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
 * @param isConfirmed a set-up has found the outbox empty, or an operator has reset the pipeline or called the environment new
 */
export async function refuseMovedPipeline(
  config: PipelineConfig,
  isConfirmed: boolean,
  log: Logger,
): Promise<void> {
  const { name, history, environment, offsets } = config;
  if (((await history?.store.state(name))?.spans.length ?? 0) > 0)
    throw new PipelineError(
      'PIPELINE_STORE_BEHIND',
      `The SQL store has a history of the pipeline ${name}, but no record of its progress.`,
      `Restore all tables of the SQL store from one backup. ${resetRemedy(name)}`,
    );
  for (const former of (await environment?.formerOffsets().catch(unlessTransient)) ?? []) {
    if (await isKnownEnvironment(config, former)) continue;
    const problem = `This database has no record of the pipeline ${name}, but may have replaced the one whose offset is ${former.pipeline.replace(/\/$/, '')} in ${offsets.name}.`;
    const remedy =
      'If it was moved, renamed or restored, bring the SQL store along, and continue with `strandline verify --repair`.';
    if (!isConfirmed)
      throw new PipelineError(
        'PIPELINE_IDENTITY',
        `${problem} A first start would skip the undelivered rows.`,
        `${remedy} If it is another environment, run \`strandline setup --new-environment --pipeline ${name}\`, which discards nothing.`,
      );
    log.warn({ remedy }, `${problem} Starting as a new environment.`);
    return;
  }
}

/**
 * Whether another pipeline of the SQL store shows that this database has not replaced the other one. It does if it has run in both, or
 * has found the outbox empty here. Its checkpoint alone is not enough: a team may move production without the SQL store and add a
 * pipeline in the same deploy. That one starts, because it has no offset anywhere, and must not let the others skip their events.
 */
async function isKnownEnvironment(config: PipelineConfig, { neighbours }: FormerOffset): Promise<boolean> {
  const lists = listsOf(config);
  for (const { pipeline, runsInBoth } of neighbours)
    if (runsInBoth || (lists !== undefined && (await beganEmpty(lists, pipeline)))) return true;
  return false;
}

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
    const reports = await orNone(() => offsets.instances.list(other));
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

/** A user's store may throw instead of rejecting, as one does that has left the method unimplemented. */
async function orNone<T>(list: () => Promise<readonly T[]> | undefined): Promise<readonly T[]> {
  try {
    return (await list()) ?? [];
  } catch {
    return [];
  }
}

/** This user may be denied a look at what belongs to others. */
function unlessTransient(error: unknown): null {
  if (error instanceof StrandlineError && !error.transient) return null;
  throw error;
}
