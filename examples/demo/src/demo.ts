import path from 'node:path';
import { once } from 'node:events';
import type { DemoArguments } from './args.js';
import { writeCommandConfig } from './command-config.js';
import { TROUBLED } from './handler-faults.js';
import { TRACKING_TABLE, trackingName } from './tracking.js';
import { topologyOf } from './topology.js';
import { KINDS } from './database/kinds.js';
import type { ShopDatabase } from './database/shop-database.js';
import { Interrupted } from './interrupt.js';
import { startShopTopic } from './kafka/topic.js';
import { DemoOffsets } from './offsets.js';
import { hasPassed, readReport, toJson } from './report.js';
import { createRunDirectory } from './run-directory.js';
import { startShopServer } from './server.js';
import { runScenario } from './scenario.js';
import { WorkerGroup } from './worker-group.js';
import { nextCommands, playground, returnOf, summaryOf } from './summary.js';
import type { View } from './view.js';
import { startWriters } from './writers.js';

const LOG_FILE = 'strandline.log';

/** Runs the demo from an empty server to the verdict; resolves with the exit code. Leaves nothing behind. */
export async function runDemo(args: DemoArguments, view: View, interrupt: AbortSignal): Promise<number> {
  await using directory = await createRunDirectory();
  const kind = KINDS[args.database];
  await using topic = args.kafka ? await startShopTopic(view, interrupt) : null;
  await using server = await startShopServer(args.database, view);
  interrupt.throwIfAborted();
  const url = await server.createDatabase('shop');
  const open = kind.open.bind(kind, url);
  await using shop = open('demo', 2);
  await shop.createTables();

  const pipeline = ['shop', process.pid, Date.now()].join('-');
  await using offsets = new DemoOffsets(pipeline, process.env['REDIS_URL'], directory.path);
  const log = path.join(directory.path, LOG_FILE);
  view.say(`Starting Strandline, with offsets in ${offsets.name} …`);
  const { redisUrl, directory: offsetsDirectory } = offsets;
  const setting = { database: args.database, url, pipeline, redisUrl, offsetsDirectory };
  const topology = topologyOf(setting, topic);
  await using strandline = new WorkerGroup(topology, log);
  await strandline.start(interrupt);

  const shown = await runScenario({ open, shop, seconds: args.seconds, view, strandline }, interrupt);
  const report = await readReport(shop, shown, args.kafka);
  view.say(summaryOf(report, view.colors));
  view.say(nextCommands(view.colors));
  if (args.json) process.stdout.write(`${toJson(report)}\n`);
  const logReader = topology.stages[0]?.[0];
  if (args.keep && logReader !== undefined) {
    await shop.execute(TRACKING_TABLE);
    await writeCommandConfig(directory.path, logReader);
    await strandline.start(interrupt, true);
    // The commands to try name these orders, so they get their trouble at once.
    for (const order of Object.values(TROUBLED)) await shop.execute(returnOf(order));
    const commands = { config: directory.path, tracking: trackingName(logReader.pipeline) };
    view.say(
      playground(
        { kind, url, consoles: strandline.consoles, offsets: offsets.name, log, ...commands },
        view.colors,
      ),
    );
    await stayUp(open, AbortSignal.any([interrupt, strandline.failed]));
  }
  return hasPassed(report) ? 0 : 1;
}

/** A few events a second: enough to show activity, and few enough to find one in the console. */
const KEEP_WRITERS = 2;
const KEEP_LINGER_MS = 600;

/** Keeps the shop running at a low rate until Ctrl-C. */
async function stayUp(
  open: (client: string, connections: number) => ShopDatabase,
  signal: AbortSignal,
): Promise<void> {
  const writing = startWriters({
    open: (connections) => open('shop writer', connections),
    writers: KEEP_WRITERS,
    lingerMs: KEEP_LINGER_MS,
  });
  const ended = AbortSignal.any([signal, writing.failed]);
  if (!ended.aborted) await once(ended, 'abort');
  await writing.stop();
  // Ctrl-C is how this is meant to end; anything else is a failure.
  if (!(ended.reason instanceof Interrupted)) throw ended.reason;
}
