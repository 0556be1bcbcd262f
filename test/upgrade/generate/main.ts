// Usage: npx jiti test/upgrade/generate/main.ts <built checkout of a release>
// It keeps the files that exist, so a second run continues after a failure.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Library } from '../database.js';
import { fixture, FIXTURES, type Fixtures } from '../fixtures.js';
import { checksFixture } from './checks.js';
import { configsFixture } from './configs.js';
import { copiesFixture } from './copies.js';
import { databaseFixture } from './databases.js';
import { defaultsFixture } from './defaults.js';
import { environmentsFixture } from './environments.js';
import { idsFixture } from './ids.js';
import { kafkaFixture } from './kafka.js';
import { storeFixtures } from './offset-stores.js';
import { partitionFixture } from './partition.js';
import { plansFixture } from './plans.js';
import { progressFixture } from './progress.js';
import { rebuildsFixture } from './rebuilds.js';
import { recordsFixture } from './records.js';
import { recoveryFixture } from './recovery.js';
import { relaysFixture } from './relays.js';
import { released } from './release.js';
import { Stage } from './stage.js';
import { yamlFixture } from './yaml.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('Name a built checkout of the release.');
const commit = execFileSync('git', ['-C', checkout, 'rev-parse', '--short=7', 'HEAD']).toString().trim();
const library = await released<Library>(checkout, 'strandline');
mkdirSync(path.join(FIXTURES, commit), { recursive: true });

await write('yaml', () => yamlFixture(checkout));
await write('defaults', () => defaultsFixture(checkout));
await write('relays', () => relaysFixture(checkout));
await write('kafka', () => kafkaFixture(checkout));
await write('partition', () => partitionFixture(new Stage(library, 'postgres')));

const kinds = ['postgres', 'mysql', 'mariadb'] as const;
for (const kind of kinds) {
  const stage = new Stage(library, kind);
  await write(kind, () => databaseFixture(checkout, kind));
  await write(`${kind}-recovery`, () => recoveryFixture(stage));
  await write(`${kind}-progress`, () => progressFixture(stage));
  await write(`${kind}-plans`, () => plansFixture(stage));
  await write(`${kind}-rebuilds`, () => rebuildsFixture(stage));
  await write(`${kind}-checks`, () => checksFixture(stage));
  await write(`${kind}-ids`, () => idsFixture(stage));
  await write(`${kind}-environments`, () => environmentsFixture(stage));
  await write(`${kind}-configs`, () => configsFixture(stage));
  await write(`${kind}-records`, () => recordsFixture(stage));
  await write(`${kind}-copies`, () => copiesFixture(stage));
}

const stores = await storeFixtures(
  checkout,
  {
    postgres: fixture(commit, 'postgres'),
    mysql: fixture(commit, 'mysql'),
    mariadb: fixture(commit, 'mariadb'),
  },
  kinds.map((kind) => [`${kind}-recovery`, fixture(commit, `${kind}-recovery`)]),
  fixture(commit, 'postgres-environments').running,
);
await write('redis', () => stores.redis);
await write('files', () => stores.files);

async function write<Name extends keyof Fixtures>(
  name: Name,
  generate: () => Fixtures[Name] | Promise<Fixtures[Name]>,
): Promise<void> {
  const file = path.join(FIXTURES, commit, `${name}.json`);
  if (!existsSync(file)) writeFileSync(file, `${JSON.stringify(await generate(), null, 2)}\n`);
}
