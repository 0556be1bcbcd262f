import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { importsOf, root, sourceFiles } from './imports.js';

const DATABASE =
  'diagnose table prune reader stream snapshot continuity protocol catalog position connection config';

/**
 * The layers of each source folder, from the top down. A file may import from its own layer and from later ones, so
 * layers cannot form a cycle. Type imports count.
 *
 * A layer is a subfolder, or a file given by name. `*` stands for the folder's other files, and `index.ts` is above
 * everything. A package without folders needs no row.
 */
const LAYERS: Readonly<Record<string, string>> = {
  'packages/core/src':
    '* mistakes scheduler pacing handler checksums ports events findings config errors remedy position.ts',
  'packages/core/src/scheduler': '* batches groups strands watermark',
  'packages/core/src/ports': 'sql-store source offsets *',

  'packages/admin/src': '* api guard audit health live page errors.ts',

  'packages/cli/src':
    'main.ts load-variables.ts commands admin setup init inspect command-kit config process output errors.ts',

  'packages/conformance/src': 'dead-letter-store history-store offset-store log-reader source *',

  'packages/delivery/src':
    '* commands runners environment status partitions session checkpoint dead-letters threads engine state telemetry config support',

  'packages/handlers/src': 'inbox webhook relay *',
  'packages/handlers/src/inbox': '* sharing orms pools statements common',
  'packages/handlers/src/inbox/orms': '* libraries',
  'packages/handlers/src/relay': 'aws nats pubsub rabbitmq shared *',

  'packages/kafka/src': 'source relay client *',
  'packages/kafka/src/relay': '* producer wire errors.ts',
  'packages/kafka/src/source':
    '* diagnose offsets log group record-event.ts wire identity.ts position.ts config.ts errors.ts',

  'packages/mysql/src': `* setup ${DATABASE}`,

  'packages/outbox/src': 'executors *',

  'packages/pipeline/src': '* api operations',
  'packages/pipeline/src/api': 'routing *',

  'packages/postgres/src': `* setup ${DATABASE}`,

  'packages/recovery/src':
    '* erase first-start start-from key-replay verify replay reuse coverage repair prune history ledger support',
  'packages/recovery/src/replay': '* inbox work handover holds reading report request',

  'packages/source-kit/src': 'setup diagnose stream snapshot prune table mapping options *',

  'packages/sql/src': 'migrations connect owner url errors *',

  'packages/stores/src': 'sql redis local *',
  'packages/stores/src/sql': '* dead-letters history state database',
  'packages/stores/src/redis': 'redis-offsets.ts diagnose *',

  'packages/strandline/src': '* testing',

  'packages/telemetry/src': 'metrics tracing *',

  'examples/demo/src':
    '* kafka view.ts view-text.ts progress.ts live-counts.ts id-cursor.ts shop-handler.ts worker-messages.ts database unavailable.ts background.ts checker.ts failure.ts shop.ts handler-faults.ts until.ts',
};

const packages = readdirSync(path.join(root, 'packages')).map((name) => `packages/${name}/src`);

test.each([...new Set([...packages, ...Object.keys(LAYERS)])])(
  '%s: imports only point down its layers',
  (name) => {
    const src = path.join(root, name);
    const layers = ['index.ts', ...(LAYERS[name] ?? '*').split(' ')];
    const layerOf = (file: string): string => {
      const [first = '', ...rest] = file.split(path.sep);
      return rest.length > 0 || layers.includes(first) ? first : '*';
    };
    const files = sourceFiles(src).map((file) => path.relative(src, file));
    expect(new Set(['index.ts', '*', ...files.map(layerOf)]), 'the layers in the table').toEqual(
      new Set(['*', ...layers]),
    );

    const upward = files.flatMap((file) =>
      importsOf(path.join(src, file))
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => path.join(path.dirname(file), specifier.replace(/\.js$/, '.ts')))
        // The row of the parent folder judges imports that leave this one.
        .filter((target) => !target.startsWith('..'))
        .filter((target) => layers.indexOf(layerOf(target)) < layers.indexOf(layerOf(file)))
        .map((target) => `${file} imports ${target}`),
    );
    expect(upward).toEqual([]);
  },
);

test('no CLI command imports another', () => {
  const src = path.join(root, 'packages/cli/src/commands');
  const commandOf = (file: string): string => path.relative(src, file).split(path.sep)[0] ?? '';
  const crossing = sourceFiles(src).flatMap((file) =>
    importsOf(file)
      .filter((specifier) => specifier.startsWith('.'))
      .map((specifier) => commandOf(path.resolve(path.dirname(file), specifier)))
      .filter((target) => target !== '..' && target !== commandOf(file))
      .map((target) => `${commandOf(file)} imports ${target}`),
  );
  expect(crossing).toEqual([]);
});
