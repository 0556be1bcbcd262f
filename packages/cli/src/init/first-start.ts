import { databaseOf, pasteable, strandline, StrandlineError, type Source } from '@strandline/core';
import { recordSetup, type RecordedSetup } from '@strandline/pipeline';
import { tablesOf, type Choice, type ConnectionTarget } from '@strandline/source-kit/setup';
import { createLog } from '../output/log.js';
import { amount } from '../output/text.js';
import type { Configured } from './configured.js';
import { parseTarget } from './connection-url.js';
import { openDatabase } from './open-database.js';

export interface SetupRequest {
  readonly wasReset: boolean;
  readonly isNew: boolean;
  readonly isConsumer: boolean;
  readonly isSnapshot: boolean;
  /** A start of some pipeline would ask a question, so one that seems never to have run may have. */
  readonly isInDoubt: boolean;
  /** Whether an outbox that has rows gets a starting line. Under `init` it never does. */
  readonly mayDraw: (() => Promise<boolean>) | undefined;
}

export interface NotedStart {
  /** Sentences that say where the first start will begin; none if the pipeline has run, or its config decides that. */
  readonly notes: readonly string[];
  /** Null if the pipeline has run, or its config decides the first start. */
  readonly record: RecordedSetup | 'failed' | null;
}

/**
 * Records the environment and a starting line in the SQL store, so that a first start skips no row that commits from now on.
 * The administrator acts for a role whose password is unknown.
 */
export async function noteFirstStart(
  configured: Configured,
  choice: Choice,
  { admin, knowsLogin }: { readonly admin: ConnectionTarget; readonly knowsLogin: boolean },
  { wasReset, isNew, isConsumer, isSnapshot, isInDoubt, mayDraw }: SetupRequest,
): Promise<NotedStart> {
  const { options, database, settings } = configured;
  const nothing = { notes: [], record: null };
  const { name } = options;
  const source = knowsLogin ? (options.source as Source) : database.at(asRole(admin, choice.role));
  const own = (databaseOf(source) ?? database).store('own');
  const isOpen = settings.start === null && options.startFrom === undefined;
  const hasTable = settings.tables.length > 0;
  const startFrom = hasTable && (isSnapshot || !isInDoubt) ? options.startFrom : undefined;
  try {
    const reader = await openDatabase(
      knowsLogin && settings.url !== null ? parseTarget(settings.url) : admin,
    );
    const found = {
      wasEmpty: hasTable && (await reader.isEmpty(tablesOf(choice))),
      wasReset: wasReset || isNew,
      isNew,
      isConsumer,
      isSnapshot: isSnapshot && (isOpen || startFrom !== undefined),
      startFrom,
    };
    const record = await recordSetup(options.deadLetters ?? own, name, database, found, {
      source,
      signal: new AbortController().signal,
      log: createLog('silent'),
      isBinding: isOpen,
      mayDraw: isOpen && hasTable ? mayDraw : undefined,
    });
    return record === null || !(isOpen || startFrom)
      ? nothing
      : { notes: [startText(configured, record, mayDraw === undefined)], record };
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    const note = `The set-up could not be recorded (${String(error.code)}), so a first start of ${name} would skip the existing rows. Run ${setupCommand(name)} again before the application writes events.`;
    return isOpen ? { notes: [note], record: 'failed' } : nothing;
  } finally {
    await own.close();
  }
}

function startText(
  { name, kind, settings }: Configured,
  { existing, isKept, isSnapshot, unseen }: RecordedSetup,
  isInit: boolean,
): string {
  if (settings.tables.length === 0)
    return `The pipeline ${name} has no outbox table, so its first start skips the messages that are written until then.`;
  const option = kind === 'postgres' ? 'start' : 'firstStart';
  if (unseen.length > 0)
    return `An earlier set-up of ${name} was made for other tables than ${unseen.join(', ')}, so its first start will stop.`;
  if (existing === 0)
    return isSnapshot
      ? `The first start of ${name} delivers every row that it finds, including the existing ones.`
      : `The outbox was empty at the set-up, so the first start of ${name} delivers every row that it finds.`;
  if (existing === null) {
    const later = isInit ? ` To begin at a known moment instead, run ${setupCommand(name)} then.` : '';
    return `The outbox has rows. The first start of ${name} will skip the existing rows, including those written until then. To deliver them, give the source ${option}: 'snapshot' for that start.${later}`;
  }
  const rows = amount(existing, 'row');
  return isKept
    ? `The first start of ${name} will skip the ${rows} that an earlier set-up found, and deliver every row that has committed since.`
    : `The first start of ${name} will skip the existing rows (${String(existing)}), and deliver every row that commits from now on.`;
}

function setupCommand(pipeline: string): string {
  return pasteable(strandline('setup'), pipeline).remedy;
}

/** On Postgres a table belongs to the role that creates it. On MySQL it has no owner. */
function asRole({ protocol, url }: ConnectionTarget, role: string): string {
  const option = encodeURIComponent(`-c role=${role.replaceAll(/[\s\\]/g, '\\$&')}`);
  return protocol === 'postgres' ? `${url}${url.includes('?') ? '&' : '?'}options=${option}` : url;
}
