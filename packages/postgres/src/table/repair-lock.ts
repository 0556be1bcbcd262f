import type { RepairLock } from '@strandline/core';
import { endClient } from '@strandline/sql';
import { lockSessionOf, waitForLock } from '../connection/advisory-lock.js';
import { setForSession } from '../connection/session-settings.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** Milliseconds between the holder's heartbeats. */
const HEARTBEAT = 2_000;
/** The server ends the session of a holder that is frozen or cut off for this long. */
const LEASE = '20s';

/** An advisory lock on a session of its own. A slot cannot be the lock, because a repair replaces it. */
export async function takeRepairLock(
  { connector, slot }: SessionRequest,
  signal: AbortSignal,
): Promise<RepairLock> {
  const sql = await connector.sql();
  let holder = sql;
  const release = async (): Promise<void> => {
    await Promise.all([...new Set([holder, sql])].map(endClient));
  };
  try {
    holder = await lockSessionOf(connector, sql);
    await setForSession(holder, { idle_session_timeout: LEASE });
    await waitForLock(holder, 'strandline repair', slot, signal);
  } catch (error) {
    await release();
    throw error;
  }
  let checking: Promise<boolean> | null = null;
  const isHeld = (): Promise<boolean> =>
    (checking ??= holder
      .query('select')
      .then(
        () => true,
        () => false,
      )
      .finally(() => (checking = null)));
  const timer = setInterval(() => void isHeld(), HEARTBEAT);
  return {
    isHeld,
    release: () => {
      clearInterval(timer);
      return release();
    },
  };
}
