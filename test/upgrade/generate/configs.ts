import { recordOf } from '@strandline/core';
import { startRedis } from '@strandline/servers';
import { Redis } from 'ioredis';
import { ConfiguredPipeline, DELICATE, hasDefaults } from '../configured-pipeline.js';
import type { Config, ConfigsFixture, ConfiguredFixture } from '../fixtures.js';
import { filesStore, redisStore, type RawStore } from '../raw-stores.js';
import { OUTBOX_DDL, untilParked } from '../recovery-pipeline.js';
import { setUp, storedEnvironment } from './environments.js';
import { storedTables, type Stage } from './stage.js';

/** Has a release run the same events with each kind of config. */
export async function configsFixture(stage: Stage): Promise<ConfigsFixture> {
  await using server = await startRedis({ exclusive: true });
  const client = new Redis(server.url);
  const play = (config: Config, raw: RawStore): Promise<ConfiguredFixture> =>
    stage.play(
      ({ db }) => paused(new ConfiguredPipeline(db, config, raw)),
      [OUTBOX_DDL.replace('text', 'json')],
    );
  const inRedis = async (config: Config): Promise<ConfiguredFixture> =>
    play(config, await redisStore(stage.library, { url: server.url, client, prefix: `${config}:` }));
  const inFiles = async (config: Config): Promise<ConfiguredFixture> => {
    using files = filesStore(stage.library);
    return await play(config, files);
  };
  try {
    return {
      'defaults 0.7 and Redis': await inRedis('0.7'),
      'defaults 0.7 and files': await inFiles('0.7'),
      'deadLetters and Redis': await inRedis('deadLetters'),
    };
  } finally {
    client.disconnect();
  }
}

/**
 * Rows 1 and 4 were delivered. The key held is held, and the pipeline is paused. 2 and 3 are dead letters, of which
 * the first is `DELICATE`.
 */
async function paused(golden: ConfiguredPipeline): Promise<ConfiguredFixture> {
  const { db, config } = golden;
  const setup = hasDefaults(config) ? await setUp(golden) : undefined;
  await using pipeline = golden.define();
  await pipeline.start();
  await golden.insert({ 1: 'a' });
  golden.failing = ['2'];
  await db.run(`insert into outbox values (2, '${DELICATE.key}', 'changed', '${DELICATE.payload}')`);
  await golden.insert({ 3: DELICATE.key });
  await untilParked(pipeline, 2);
  await golden.insert({ 4: 'a' });
  await golden.untilHandled(1, 4);
  await pipeline.control.hold('held', { by: 'operator', note: 'a customer asked' });
  await pipeline.control.pause({ by: 'operator', note: 'maintenance' });
  await pipeline.stop();

  await using stopped = golden.define();
  const letters = (await stopped.deadLetters?.list()) ?? [];
  return {
    ...(await storedConfig(golden, setup)),
    controls: await stopped.control.controls(),
    letters: letters.map((letter) => ({ ...letter, event: recordOf(letter.event) })),
  };
}

/** The outbox, any SQL store and the offset store. It runs no command. */
export async function storedConfig(
  golden: ConfiguredPipeline,
  setup: readonly string[] | undefined,
): Promise<ConfiguredFixture> {
  const { config, raw } = golden;
  const stored = await (setup === undefined ? storedTables(golden) : storedEnvironment(golden, setup));
  return { ...stored, config, offsets: await golden.offsets(), raw: await raw.dump() };
}
