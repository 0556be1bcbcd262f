// Usage: npx jiti test/upgrade/generate/main.ts <built checkout of a release>
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { FIXTURES, type Fixtures } from '../fixtures.js';
import { databaseFixture } from './databases.js';
import { kafkaFixture } from './kafka.js';
import { storeFixtures } from './offset-stores.js';
import { recoveryFixture } from './recovery.js';
import { yamlFixture } from './yaml.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('Name a built checkout of the release.');
const commit = execFileSync('git', ['-C', checkout, 'rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' });

const yaml = await yamlFixture(checkout);
const recovery = {
  'postgres-recovery': await recoveryFixture(checkout, 'postgres'),
  'mysql-recovery': await recoveryFixture(checkout, 'mysql'),
  'mariadb-recovery': await recoveryFixture(checkout, 'mariadb'),
};
const databases = {
  postgres: await databaseFixture(checkout, 'postgres'),
  mysql: await databaseFixture(checkout, 'mysql'),
  mariadb: await databaseFixture(checkout, 'mariadb'),
};
const fixtures: Fixtures = {
  ...databases,
  ...recovery,
  ...(await storeFixtures(checkout, databases, Object.entries(recovery))),
  yaml,
  kafka: await kafkaFixture(checkout),
};
const directory = path.join(FIXTURES, commit.trim());
mkdirSync(directory, { recursive: true });
for (const [name, contents] of Object.entries(fixtures))
  writeFileSync(path.join(directory, `${name}.json`), `${JSON.stringify(contents, null, 2)}\n`);
