/** An application that uses every client library and the console. The tests run it in bundles, in Jest and on each Node. */
import {
  deadLetters,
  definePipeline,
  fileOffsets,
  kafka,
  memoryOffsets,
  mysql,
  postgres,
  redisOffsets,
  relayKafka,
  type OutboxEvent,
} from 'strandline';
import { startAdmin } from 'strandline/admin';

export interface Servers {
  readonly name: string;
  readonly postgres: string;
  readonly mysql: string;
  readonly redis: string;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly group: string;
  readonly directory: string;
}

/** Delivers one row from Postgres through Kafka, and one from MySQL. Returns their keys, and whether the console is served. */
export async function deliver(servers: Servers): Promise<{ keys: string[]; hasConsole: boolean }> {
  const { name, brokers, topic, group } = servers;
  const keys = new Set<string>();
  let finish = (): void => undefined;
  const delivered = new Promise<void>((resolve) => (finish = resolve));
  const handle = (event: OutboxEvent): void => {
    if (keys.add(event.key).size === 2) finish();
  };
  const outbox = { table: 'outbox', id: 'id', key: { column: 'body', path: 'order' }, payload: 'body' };
  const pipelines = [
    definePipeline({
      name: `${name}_postgres`,
      source: postgres({ url: servers.postgres, outbox, start: 'snapshot' }),
      offsets: fileOffsets({ directory: servers.directory }),
      handle: relayKafka({ brokers, topic, compression: 'lz4', transactionalId: false }),
    }),
    definePipeline({
      name: `${name}_kafka`,
      source: kafka({ brokers, topic, group }),
      offsets: memoryOffsets(),
      deadLetters: deadLetters({ postgres: { url: servers.postgres } }),
      handle,
    }),
    definePipeline({
      name: `${name}_mysql`,
      source: mysql({ url: servers.mysql, outbox, firstStart: 'snapshot' }),
      offsets: redisOffsets({ url: servers.redis }),
      handle,
    }),
  ];
  const admin = await startAdmin({ pipelines, address: '127.0.0.1:0', token: 'a-token' });
  try {
    await Promise.all(pipelines.map((pipeline) => pipeline.start()));
    await Promise.race([delivered, ...pipelines.map(({ finished }) => finished)]);
    const page = await (await fetch(admin.url)).text();
    const script = await fetch(new URL(/<script[^>]* src="([^"]+)"/.exec(page)?.[1] ?? 'missing', admin.url));
    return { keys: [...keys].sort(), hasConsole: (await script.text()).includes('api/v1') };
  } finally {
    await Promise.all([admin, ...pipelines].map((part) => part.stop()));
  }
}
