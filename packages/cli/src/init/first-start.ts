import { databaseOf, StrandlineError } from '@strandline/core';
import { recordSetup } from '@strandline/pipeline';
import { tablesOf, type Choice, type ConnectionTarget } from '@strandline/source-kit/setup';
import type { Configured } from './configured.js';
import { parseTarget } from './connection-url.js';
import { openDatabase } from './open-database.js';

export interface Logins {
  readonly admin: ConnectionTarget;
  /** The role's URL; null if its password is unknown, and undefined if the pipeline's own connection is the role's. */
  readonly url?: string | null;
}

/**
 * Records in the SQL store whether the outbox is empty, so that a first start skips no row that is written from now on.
 *
 * @returns a sentence that says where the first start will begin; null if the pipeline has run, or its config decides that
 */
export async function noteFirstStart(
  { options, database, settings }: Configured,
  choice: Choice,
  { admin, url }: Logins,
  wasReset = false,
): Promise<string | null> {
  if (options.defaults === undefined) return null;
  const { name } = options;
  const login = url === undefined ? settings.url : url;
  const source = url === undefined ? undefined : database.at(url ?? asRole(admin, choice.role));
  const own = (databaseOf(source) ?? database).store('own');
  const option = database.kind === 'postgres' ? 'start' : 'firstStart';
  const isOpen = settings.start === null && options.startFrom === undefined;
  try {
    const reader = await openDatabase(login === null ? admin : parseTarget(login));
    const found = { wasEmpty: await reader.isEmpty(tablesOf(choice)), wasReset };
    const delivers = await recordSetup(options.deadLetters ?? own, name, database, found);
    if (delivers === null || !isOpen) return null;
    return delivers
      ? `The outbox was empty at the set-up, so the first start of ${name} delivers every row that it finds.`
      : `The outbox has rows. The first start of ${name} will skip the existing rows, including those written until then. To deliver them, give the source ${option}: 'snapshot' for that start.`;
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    return isOpen
      ? `The set-up could not be recorded (${String(error.code)}), so a first start of ${name} would skip the existing rows. Run strandline setup again before the application writes events.`
      : null;
  } finally {
    await own.close();
  }
}

/** On Postgres a table belongs to the role that creates it. On MySQL it has no owner. */
function asRole({ protocol, url }: ConnectionTarget, role: string): string {
  const option = encodeURIComponent(`-c role=${role.replaceAll(' ', '\\ ')}`);
  return protocol === 'postgres' ? `${url}${url.includes('?') ? '&' : '?'}options=${option}` : url;
}
