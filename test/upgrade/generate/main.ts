// Usage: npx jiti test/upgrade/generate/main.ts <built checkout of a release>
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Kind, Library } from '../database.js';
import {
  FIXTURES,
  type ChecksFixture,
  type EnvironmentsFixture,
  type Fixtures,
  type IdsFixture,
  type PlansFixture,
  type ProgressFixture,
  type RebuildsFixture,
  type RecoveryFixture,
} from '../fixtures.js';
import { checksFixture } from './checks.js';
import { databaseFixture } from './databases.js';
import { defaultsFixture } from './defaults.js';
import { environmentsFixture } from './environments.js';
import { idsFixture } from './ids.js';
import { kafkaFixture } from './kafka.js';
import { storeFixtures } from './offset-stores.js';
import { plansFixture } from './plans.js';
import { progressFixture } from './progress.js';
import { rebuildsFixture } from './rebuilds.js';
import { recoveryFixture } from './recovery.js';
import { relaysFixture } from './relays.js';
import { released } from './release.js';
import { Stage } from './stage.js';
import { yamlFixture } from './yaml.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('Name a built checkout of the release.');
const commit = execFileSync('git', ['-C', checkout, 'rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' });

const yaml = await yamlFixture(checkout);
const defaults = await defaultsFixture(checkout);
const library = await released<Library>(checkout, 'strandline');
const [postgres, mysql, mariadb] = [
  await pipelineFixtures('postgres'),
  await pipelineFixtures('mysql'),
  await pipelineFixtures('mariadb'),
];
const recovery = {
  'postgres-recovery': postgres.recovery,
  'mysql-recovery': mysql.recovery,
  'mariadb-recovery': mariadb.recovery,
};
const databases = {
  postgres: await databaseFixture(checkout, 'postgres'),
  mysql: await databaseFixture(checkout, 'mysql'),
  mariadb: await databaseFixture(checkout, 'mariadb'),
};
const fixtures: Fixtures = {
  ...databases,
  ...recovery,
  ...(await storeFixtures(checkout, databases, Object.entries(recovery), postgres.environments.running)),
  'postgres-progress': postgres.progress,
  'mysql-progress': mysql.progress,
  'mariadb-progress': mariadb.progress,
  'postgres-plans': postgres.plans,
  'mysql-plans': mysql.plans,
  'mariadb-plans': mariadb.plans,
  'postgres-rebuilds': postgres.rebuilds,
  'mysql-rebuilds': mysql.rebuilds,
  'mariadb-rebuilds': mariadb.rebuilds,
  'postgres-checks': postgres.checks,
  'mysql-checks': mysql.checks,
  'mariadb-checks': mariadb.checks,
  'postgres-ids': postgres.ids,
  'mysql-ids': mysql.ids,
  'mariadb-ids': mariadb.ids,
  'postgres-environments': postgres.environments,
  'mysql-environments': mysql.environments,
  'mariadb-environments': mariadb.environments,
  defaults,
  relays: await relaysFixture(checkout),
  yaml,
  kafka: await kafkaFixture(checkout),
};
const directory = path.join(FIXTURES, commit.trim());
mkdirSync(directory, { recursive: true });
for (const [name, contents] of Object.entries(fixtures))
  writeFileSync(path.join(directory, `${name}.json`), `${JSON.stringify(contents, null, 2)}\n`);

async function pipelineFixtures(kind: Kind): Promise<{
  recovery: RecoveryFixture;
  progress: ProgressFixture;
  plans: PlansFixture;
  rebuilds: RebuildsFixture;
  checks: ChecksFixture;
  ids: IdsFixture;
  environments: EnvironmentsFixture;
}> {
  const stage = new Stage(library, kind);
  return {
    recovery: await recoveryFixture(stage),
    progress: await progressFixture(stage),
    plans: await plansFixture(stage),
    rebuilds: await rebuildsFixture(stage),
    checks: await checksFixture(stage),
    ids: await idsFixture(stage),
    environments: await environmentsFixture(stage),
  };
}
