import { advise, databaseOf, RUN_SETUP } from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { Ledger } from '../ledger/ledger.js';
import { removeSetup } from '../ledger/starting-line.js';

/*
 * A pipeline that ran without the option `defaults` of 0.7.0 has its offset under the plain name, and may lack the history or the whole
 * SQL store. It starts only after `setup`, even if its role could create the tables. A rolling deploy would otherwise run it beside a
 * process that sees neither its dead letters nor its pause.
 */

export async function requireSetup(config: PipelineConfig): Promise<void> {
  const refusal = await setupRefusal(config);
  if (refusal !== null) throw refusal;
}

export async function setupRefusal({
  name,
  source,
  environment,
}: PipelineConfig): Promise<PipelineError | null> {
  if ((await environment?.awaitsSetup()) !== true) return null;
  const mayBeReplica = environment?.isStoreImplied === true && databaseOf(source)?.kind === 'mysql';
  const replica = mayBeReplica ? ' If it reads a replica, first name deadLetters on a writable server.' : '';
  return new PipelineError(
    'PIPELINE_IDENTITY',
    `The pipeline ${name} has run with an earlier release, and is not set up for this one. Nothing was changed.`,
    advise`${RUN_SETUP}${replica} If it has run without deadLetters, then stop all of its processes before you start a new one.`,
  );
}

/**
 * For `setup`: lets such a pipeline start. Resolves with whether it has the plain name, and so needs no starting line.
 *
 * @param isConfirmed an operator says that the offset of that name is this database's
 */
export async function keepPlainName(config: PipelineConfig, isConfirmed: boolean): Promise<boolean> {
  const [{ name, environment, deadLetters }, lists] = [config, listsOf(config)];
  if (environment === undefined) return false;
  if (lists !== undefined && (isConfirmed || (await environment.awaitsSetup()))) {
    // Beside an offset, commands would take missing tables for dropped ones. Existing ones wait for the start, which may convert them.
    if ((await deadLetters?.migrate?.({ apply: false }))?.from === null)
      await deadLetters?.migrate?.({ apply: true });
    await lists.prepare();
    // `init` draws a line in an empty outbox, and so does a set-up that cannot reach the offset store.
    await removeSetup(lists, await Ledger.read(lists, name), name);
    await environment.keepPlainName();
  }
  return environment.hasPlainName();
}
