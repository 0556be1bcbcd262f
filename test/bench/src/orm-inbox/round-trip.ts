import { connectAdmin, type AdminSession } from '../databases/admin-session.js';
import { median } from '../report/statistics.js';

const PROBES = 200;

/** The median milliseconds that a trivial query takes longer through `distantUrl`. */
export async function addedRoundTrip(url: string, distantUrl: string): Promise<number> {
  await using near = await connectAdmin(url);
  await using distant = await connectAdmin(distantUrl);
  const differences: number[] = [];
  while (differences.length < PROBES) differences.push((await timeQuery(distant)) - (await timeQuery(near)));
  return median(differences);
}

async function timeQuery(session: AdminSession): Promise<number> {
  const sentAt = performance.now();
  await session.query('select 1');
  return performance.now() - sentAt;
}
