import assert from 'node:assert/strict';
import type * as LoadConfig from '../../../packages/cli/src/config/load-config.js';
import { loadYaml } from '../defaults.js';
import type { YamlFixture } from '../fixtures.js';
import { released } from './release.js';

const TEXT = `x-common: &common
  deadLetters:
    postgres: { url: '\${GOLDEN_URL:-postgres://localhost/shop}' }
    schema: strandline
  history: { retention: 7d, payloads: true }
  handlerTimeout: 1m

pipelines:
  - <<: *common
    name: orders
    source:
      postgres:
        url: \${GOLDEN_URL:-postgres://localhost/shop}
        outbox:
          table: outbox
          id: id
          key: [tenant, { column: payload, path: order.id }]
          type: type
          payload: payload
        start: snapshot
    offsets:
      redis: { url: 'redis://localhost' }
    filter:
      types: [order.placed, order.paid]
    retry: { attempts: .inf, maxDelay: 1m }
    prune: { keep: 14d, pipelines: [billing], ignoreSlots: [debezium] }
    handle:
      webhook: { url: 'http://localhost/orders', secret: null, timeout: 10s }
    handlers:
      rebuild:
        webhook: { url: 'http://localhost/rebuild', secret: null }
  - <<: *common
    name: billing
    source:
      mysql:
        url: mysql://localhost/shop
        outboxes: { table: 'tenant_*.outbox', id: id, key: k }
        firstStart: now
    offsets:
      file: { directory: ./offsets }
    batch: { max: 100 }
    handle:
      webhook: { url: 'http://localhost/billing', secret: null }
  - name: to-kafka
    source:
      mysql:
        url: mysql://localhost/shop
        outbox: { preset: debezium }
        firstStart: earliest
    offsets:
      file: { directory: ./offsets }
    handle:
      relayKafka:
        brokers: localhost:9092
        topic: { byType: 'events.\${type}' }
`;

/** A `strandline.yaml` that the release accepts. Loading it connects to nothing. */
export async function yamlFixture(checkout: string): Promise<YamlFixture> {
  const { loadConfig } = await released<typeof LoadConfig>(checkout, 'cli', 'config/load-config.js');
  const lines = TEXT.split('\n');
  const pipelines = await loadYaml(loadConfig, lines);
  assert.equal(pipelines.length, 3);
  return { lines, pipelines: pipelines.map(({ name, source }) => ({ name, source: source.name })) };
}
