import { testDatabase, testKafka, uniqueName, waitUntil } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CommandFolder } from '../shared/strandline-command.js';

test('strandline.yaml relays the filtered events of a topic, and commits past the others', async () => {
  await using kafka = await testKafka();
  await using db = await testDatabase();
  await using folder = new CommandFolder();
  const [from, to, group] = [await kafka.topic(2), await kafka.topic(1), kafka.group()];
  writeFileSync(
    folder.file('strandline.yaml'),
    `name: ${uniqueName()}
source:
  kafka: { brokers: \${BROKERS}, topic: ${from}, group: ${group}, fetchBytes: 64KB }
offsets:
  file: { directory: offsets }
deadLetters:
  postgres:
    url: \${STORE_URL}
filter: { types: [wanted] }
batch: { across: keys }
handle:
  relayKafka: { brokers: \${BROKERS}, topic: ${to}, linger: 1ms }
`,
  );
  // Partition 1 has no event that passes the filter.
  await kafka.produce(from, [
    { partition: 0, key: 'a', value: '1', headers: { eventType: 'wanted' } },
    { partition: 0, key: 'a', value: '2', headers: { eventType: 'other' } },
    { partition: 1, key: 'b', value: '3', headers: { eventType: 'other' } },
  ]);
  const run = folder.start(['run'], { env: { BROKERS: kafka.brokers.join(','), STORE_URL: db.url } });
  await run.says('ready: running');
  await waitUntil('all three records are committed', async () => {
    const committed = await kafka.committed(group, from);
    return committed.reduce((sum, { offset }) => sum + Number(offset), 0) === 3;
  });
  run.child.kill('SIGTERM');
  expect(await run.exitCode()).toBe(0);
  expect(new Set((await kafka.records(to)).map(({ value }) => String(value)))).toEqual(new Set(['1']));
});
