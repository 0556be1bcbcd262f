import type { AdminSession } from './admin-session.js';

/** The number of each key in the outbox, by the text that its events carry. */
export async function keyNumbersOf(admin: AdminSession, hasUuids: boolean): Promise<Map<string, number>> {
  const rows = await admin.query(
    `select o.key as number, o.${hasUuids ? 'key_uuid' : 'key'} as name from outbox o`,
  );
  return new Map(rows.map((row) => [String(row['name']), Number(row['number'])]));
}
