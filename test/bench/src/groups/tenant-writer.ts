import { setTimeout as delay } from 'node:timers/promises';
import { connectAdmin, type AdminSession } from '../databases/admin-session.js';
import { KEY } from '../databases/mysql/outbox.js';
import { PAYLOAD_END, PAYLOAD_START } from '../databases/payload.js';
import { now } from '../readers/reading.js';

/** The tenants besides A. */
export const OTHERS = 10;
const ROWS_A_STATEMENT = 5_000;

/** Every event has a key of its own: A's keys are those below `burst`, and the others' follow up to `keys`. */
export interface TenantLoad {
  readonly burst: number;
  readonly keys: number;
  /** The tenants that take A's place, and share its burst. Default 1. */
  readonly burstTenants?: number;
  /** Events a second of each of the others. Default 1. */
  readonly rate?: number;
}

/** Commits A's burst, and then the others' events. Returns the moment right before each key's COMMIT was sent. */
export async function writeTenants(
  url: string,
  { burst, keys, burstTenants = 1, rate = 1 }: TenantLoad,
): Promise<Float64Array> {
  const sent = new Float64Array(keys);
  const keyColumn = url.startsWith('postgres') ? 'key' : KEY;
  const commit = async (
    sql: AdminSession,
    tenantOf: (key: number) => string,
    from: number,
    to: number,
  ): Promise<void> => {
    const rest = (key: number): string =>
      `'order.moved', '${PAYLOAD_START}1${PAYLOAD_END}', '{"tenant": "${tenantOf(key)}"}'`;
    await sql.query('begin');
    for (let first = from; first < to; first += ROWS_A_STATEMENT) {
      const length = Math.min(ROWS_A_STATEMENT, to - first);
      const rows = Array.from({ length }, (_, index) => `(${String(first + index)}, ${rest(first + index)})`);
      await sql.query(`insert into outbox (${keyColumn}, type, payload, headers) values ${rows.join()}`);
    }
    sent.fill(now(), from, to);
    await sql.query('commit');
  };
  await using sql = await connectAdmin(url);
  await commit(sql, (key) => `A${String(key % burstTenants)}`, 0, burst);
  const startAt = now();
  for (let row = 0; burst + row < keys; row += 1) {
    const early = startAt + (row * 1_000) / OTHERS / rate - now();
    if (early > 0) await delay(early);
    await commit(sql, () => String(row % OTHERS), burst + row, burst + row + 1);
  }
  return sent;
}
