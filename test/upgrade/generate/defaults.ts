import type * as Environment from '../../../packages/postgres/src/continuity/environment.js';
import { optionsWithDefaults, type DefaultsParts } from '../defaults.js';
import type { DefaultsFixture } from '../fixtures.js';
import { released } from './release.js';

const YAML = `x-common: &common
  offsets:
    file: { directory: ./offsets }
  handle:
    webhook: { url: 'http://localhost/orders', secret: null }

pipelines:
  - <<: *common
    name: yaml-postgres
    defaults: '0.7'
    source:
      postgres: { url: 'postgres://localhost/shop', outbox: { preset: strandline } }
  - <<: *common
    name: yaml-unquoted
    defaults: 0.7
    source:
      mysql: { url: 'mysql://localhost/shop', outbox: { preset: strandline } }
  - <<: *common
    name: yaml-newest
    defaults: '0.7'
    source:
      postgres: { url: 'postgres://localhost/shop', outbox: { preset: strandline } }
  - <<: *common
    name: yaml-newest-unquoted
    defaults: 0.7
    source:
      mysql: { url: 'mysql://localhost/shop', outbox: { preset: strandline } }
  - <<: *common
    name: yaml-overridden
    defaults: '0.7'
    source:
      postgres: { url: 'postgres://localhost/shop', outbox: { preset: strandline } }
    deadLetters:
      postgres: { url: 'postgres://localhost/state' }
    history: { payloads: true }
    handlerTimeout: 5s
    onMistake: warn
  - <<: *common
    name: yaml-kafka
    defaults: '0.7'
    source:
      kafka: { brokers: 'localhost:9092', topic: orders, start: earliest }
    deadLetters:
      postgres: { url: 'postgres://localhost/state' }
`;

/** A plain name, and those that must be respelled or shortened. */
const SLOTS = [
  ['orders', 'shop'],
  ['orders', 'shop-dev'],
  ['orders', 'Shop'],
  ['order-mails', 'shop'],
  ['orders', 'shop'.repeat(15)],
] as const;

/** What `defaults` stands for in a release, and the slots that it gives new pipelines. */
export async function defaultsFixture(checkout: string): Promise<DefaultsFixture> {
  const { loadConfig } = await released<DefaultsParts>(checkout, 'cli', 'config/load-config.js');
  const { internalsOf } = await released<DefaultsParts>(checkout, 'pipeline');
  const { withDefaults } = await released<DefaultsParts>(checkout, 'delivery', 'config/defaults.js');
  const { slotInDatabase } = await released<typeof Environment>(
    checkout,
    'postgres',
    'continuity/environment.js',
  );
  const { parseOptions } = await released<Pick<DefaultsParts, 'parseOptions'>>(
    checkout,
    'delivery',
    'config/schema.js',
  );
  const library = await released<DefaultsParts['library']>(checkout, 'strandline');
  const configs = { yaml: YAML.split('\n'), sets: ['0.7'] } as const;
  return {
    ...configs,
    options: await optionsWithDefaults(
      { library, loadConfig, internalsOf, parseOptions, withDefaults },
      configs,
    ),
    slots: SLOTS.map(([pipeline, database]) => ({
      pipeline,
      database,
      slot: slotInDatabase(pipeline, database),
    })),
  };
}
