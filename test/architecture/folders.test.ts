import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { importsOf, root, sourceFiles } from './imports.js';

/**
 * The layers of each package's `src`, from the top down. A file may import from its own layer and from later ones, so
 * layers cannot form a cycle. Type imports count.
 *
 * A layer is a folder with its subfolders, or a root file given by name. `*` stands for the other root files, and
 * `index.ts` is above everything. A package without folders needs no row.
 */
const LAYERS: Readonly<Record<string, string>> = {
  admin: '* api guard audit health live page errors.ts',
  cli: 'main.ts run admin tail history doctor replay status bookmarks offsets migrate verify destroy prune dead-letters control init health * yaml errors.ts',
  'dead-letters': 'dead-letters.ts store.ts state id-lists history diagnose *',
  demo: '* kafka view.ts view-text.ts progress.ts live-counts.ts id-cursor.ts shop-handler.ts worker-messages.ts database via.ts unavailable.ts background.ts checker.ts failure.ts kill.ts shop.ts troubles.ts until.ts',
  'offsets-redis': 'redis-offsets.ts diagnose *',
  outbox: 'executors *',
  pipeline:
    '* routing api operations verify replay runners repair status prune partitions session checkpoint history dead-letters threads engine state telemetry config support',
  'relay-kafka': '* producer wire errors.ts',
  setup: 'open-database.ts mysql postgres config-text.ts sample.ts preview.ts guess *',
  'source-kafka':
    '* diagnose offsets log group record-event.ts wire identity.ts position.ts config.ts errors.ts',
  'sql-kit': 'migrations connect url *',
  strandline: '* testing',
  'source-mysql':
    '* diagnose table prune reader stream snapshot continuity protocol catalog position connection config',
  'source-postgres':
    '* diagnose table prune reader stream snapshot continuity protocol catalog position connection config',
};

const packages = readdirSync(path.join(root, 'packages'));

test.each(packages)('%s: imports only point down its layers', (name) => {
  const src = path.join(root, 'packages', name, 'src');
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
      .filter((target) => layers.indexOf(layerOf(target)) < layers.indexOf(layerOf(file)))
      .map((target) => `${file} imports ${target}`),
  );
  expect(upward).toEqual([]);
});
