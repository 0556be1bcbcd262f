import { inflateRawSync } from 'node:zlib';
import type { RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';

/**
 * The tables of the database, its large objects and the offset store, as far as they contain a text. It knows nothing of
 * Strandline's formats, and only tries to inflate every binary value.
 */
export async function placesOf({ db, storage }: RecoveryPipeline, text: string): Promise<string[]> {
  const isPostgres = db.kind === 'postgres';
  const tables = await db.run(
    isPostgres
      ? "select tablename as name from pg_tables where schemaname = 'public' union all select 'pg_largeobject'"
      : 'select table_name as name from information_schema.tables where table_schema = database()',
  );
  const places = JSON.stringify([...storage]).includes(text) ? ['offsets'] : [];
  for (const name of tables.map((table) => String(table['name']))) {
    const values = (await db.run(`select * from ${name}`)).flatMap((row) => Object.values(row));
    if (values.flatMap(textsOf).some((one) => one.includes(text)))
      places.push(name.replace('strandline_', ''));
  }
  return places.sort();
}

function textsOf(value: unknown): string[] {
  if (!Buffer.isBuffer(value)) return [typeof value === 'string' ? value : JSON.stringify(value)];
  try {
    return [value.toString(), inflateRawSync(value).toString()];
  } catch {
    return [value.toString()];
  }
}
