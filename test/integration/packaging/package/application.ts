import { cpSync } from 'node:fs';
import path from 'node:path';
import { testKafka, testRedis, uniqueName } from '@strandline/test-kit';
import { expect } from 'vitest';
import { shop } from '../../shared/foreign-outbox.js';
import type { Servers } from './app/every-source.js';
import type { Project } from './project.js';

/** Writes `every-source.ts`, and `app.ts`, which runs it on the servers in `SERVERS` and prints the result. */
export function writeApplication(project: Project): void {
  cpSync(path.join(import.meta.dirname, 'app', 'every-source.ts'), project.file('every-source.ts'));
  project.write(
    'app.ts',
    `import { deliver } from './every-source';
     void deliver(JSON.parse(process.env.SERVERS)).then((result) => console.log(JSON.stringify(result)));`,
  );
}

/** Prepares the servers, and checks the result that `run` gets from the application. Its keys are in YAML documents. */
export async function expectApplicationWorks(
  project: Project,
  run: (env: { SERVERS: string }) => Promise<string>,
): Promise<void> {
  await using postgres = await shop('postgres');
  await using mysql = await shop('mysql');
  await using redis = await testRedis();
  await using kafka = await testKafka();
  for (const [key, db] of Object.entries({ postgres, mysql })) {
    await db.run('create table outbox (id bigint primary key, body text not null)');
    await db.run(`insert into outbox values (1, '---\norder: ${key}\n')`);
  }
  const name = uniqueName();
  const servers: Servers = {
    name,
    postgres: postgres.url,
    mysql: mysql.url,
    redis: redis.url,
    brokers: kafka.brokers,
    topic: await kafka.topic(1),
    group: kafka.group(),
    directory: project.file(name),
  };
  try {
    const result = await run({ SERVERS: JSON.stringify(servers) });
    expect(JSON.parse(result)).toEqual({ keys: ['mysql', 'postgres'], hasConsole: true });
  } finally {
    for (const key of await redis.client.keys(`*${name}*`)) await redis.client.del(key);
  }
}
