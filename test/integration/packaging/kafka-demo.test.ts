import { prepareKafkaCluster } from '@strandline/servers';
import { afterEach, describe, expect, test } from 'vitest';
import { DemoRun } from './demo-run.js';

const isLinux = process.platform === 'linux';

describe.runIf(isLinux)('the demo with Kafka', () => {
  let run: DemoRun | undefined;
  afterEach(() => run?.child.kill('SIGKILL'));

  test('Strandline misses nothing from the outbox to three consumers, through a kill of one and of the relay', async () => {
    // Like a cluster, the demo needs a local broker.
    await prepareKafkaCluster();
    run = new DemoRun('--kafka', '--json', '--seconds', '4');
    await run.expectSuccess({ kafka: { partitions: 6, moved: expect.any(Number) as number } });
  }, 180_000);
});
