import { ormPackages } from '@strandline/test-kit';
import { readerOf, type Stage } from '../benchmarks/stage.js';
import { inTurn } from '../benchmarks/turns.js';
import { installPackages } from '../peers/queues/packages.js';
import { startJob } from '../processes/start-job.js';
import type { Figure } from '../report/figure.js';
import { DistantProxy } from './distant-proxy.js';
import { figuresOf } from './figures.js';
import { entriesOf, ORMS, type Entry } from './lanes.js';
import type { Results } from './results.js';

/** The `--rows` for which the durations of the workloads are given. */
const FULL_ROWS = 200_000;

/** One upsert for each event through an ORM: `inbox` with and without shared transactions, beside the alternatives. */
export async function ormInboxPart(stage: Stage): Promise<Figure[]> {
  const entries = entriesOf(stage.database.name, stage.lanes);
  if (entries.length === 0) throw new Error(`No lane matches --lane ${stage.lanes.join()}.`);
  await ormPackages.install((text) => {
    stage.progress(`the ORMs: ${text}`);
  });
  if (entries.some(({ contestant }) => contestant === 'graphile-worker'))
    await installPackages((text) => {
      stage.progress(text);
    });
  const figures: Figure[] = [];
  for (const [orm, title] of Object.entries(ORMS)) {
    const own = entries.filter((entry) => entry.orm === orm);
    const measured = new Map(own.map(({ contestant }) => [contestant, [] as Results[]]));
    for (let round = 0; round < stage.rounds; round += 1) {
      for (const entry of inTurn(own, round)) {
        stage.progress(
          `${title}, round ${String(round + 1)}: ${entry.contestant} (${entry.workloads.join(', ')})`,
        );
        measured.get(entry.contestant)?.push(await measure(stage, entry, round));
      }
    }
    figures.push(...figuresOf(title, stage.database.name, (contestant) => measured.get(contestant) ?? []));
  }
  return figures;
}

/** Each contestant has a new database and a new process. */
async function measure(stage: Stage, entry: Entry, round: number): Promise<Results> {
  const isDistant = entry.workloads.includes('distant');
  const name = `${entry.orm}_${entry.contestant.replace('-', '_')}_${isDistant ? 'distant_' : ''}${String(round)}`;
  await using outbox = await stage.database.createBacklog({
    name,
    rows: 0,
    keys: 1,
    perTransaction: 1,
    payload: 'json',
  });
  // This process only waits for the contestant's, so it can run the proxy.
  await using proxy = isDistant ? await DistantProxy.start(outbox.url) : null;
  const urls = proxy && { url: proxy.through(outbox.url), pipelineUrl: proxy.through(outbox.pipelineUrl) };
  const settings = {
    ...entry,
    ...urls,
    directUrl: outbox.url,
    offsets: stage.offsets,
    scale: stage.rows / FULL_ROWS,
  };
  return await outbox.withReader(
    (reader) => startJob('ormInbox', { ...readerOf(stage, outbox, reader), ...settings }).result,
  );
}
