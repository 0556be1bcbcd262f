/**
 * Which command runs which test file. A file belongs to the first list that names it: `QUICK`, then `CI`, then the
 * `PARTS` in their order. The last part takes all that remain, so a new or renamed file always runs somewhere.
 * `FEATURES` moves single tests from a part's file to CI.
 * A part's suites on real servers are in the folder of `test/integration` that has its name.
 *
 * A pattern is the end of a file's path without `.test.ts`, from the start of a folder or file name. `*` is any text.
 * `--dry-run` prints the files of a command with their recorded times.
 */

/** `npm test`. The projects are in vitest.config.ts. */
export const QUICK = {
  unitProjects: ['unit', 'alone'],
  serverProjects: ['simulation', 'promises'],
  /** Names of tests that `test:ci` runs instead, because they are slow. Each promise keeps at least one test. */
  leftToCi: [
    '(?:^| )mysql: .*(?:killed|died|however long|under load|at random)',
    'killed .*, with offsets in',
    'also when the process is killed',
    '(?:5000|200,000) rows',
    'while Redis hangs',
  ],
  /** Names of tests that the part `variants` runs instead: the third database, and slow variants of a test that stays. */
  deferred: [
    'mariadb',
    'wide rows',
    'however many gaps',
    'an earlier owner had settled',
    'owners are stopped',
  ],
};

/** `npm run test:ci`, which `.ci/run` calls after `npm test`. Both together must stay within 40 minutes on two cores. */
export const CI = {
  files: [
    // The suites of the eight promises that `npm test` lacks, and the ordinary mistakes of handlers and effects
    'integration/promises/*',
    // Failovers, with the automatic repair. The tests of each file share a stage, so they cannot run singly.
    'integration/failover/mysql-failover-repair',
    'integration/failover/postgres-failover-repair',
    // From `init` to delivery
    'integration/delivery/newcomer',
    'integration/delivery/groups',
    'integration/guides/short-path',
    // The oracle and the operator of a team's year
    'integration/year/oracle',
    'integration/year/operator/*',
    // What earlier releases stored, the programs of the last one, and one install of the tarball
    'integration/packaging/released-*',
    'integration/upgrades/*',
    'integration/packaging/package-install',
    // The simulations of single features, and the schedule that needs each exemption
    'simulation/test/former-controls',
    'simulation/test/groups',
    'simulation/test/overflow',
    'simulation/test/recovery',
    'simulation/test/projections',
    'simulation/test/bursts',
    'simulation/test/waits',
    'simulation/test/environments',
    'simulation/test/exemptions',
    // The long unit suites, except that of outages
    'packages/admin/*',
    'packages/cli/*',
    'packages/core/*',
    'packages/kafka/*',
    'packages/mysql/*',
    'packages/pipeline/*',
    'packages/recovery/*',
    'packages/source-kit/*',
    'packages/stores/*',
    'packages/delivery/test/batches/*',
    'packages/delivery/test/commands/*',
    'packages/delivery/test/dead-letters/*',
    'packages/delivery/test/engine/groups',
    'packages/delivery/test/engine/hanging-groups',
    'packages/delivery/test/engine/presumed-limits',
    'packages/delivery/test/engine/rate-limits',
    'packages/delivery/test/telemetry/*',
    'test/architecture/*',
    'test/docs/*',
    'test/upgrade/*',
    'kit/test/judge-properties',
  ],
  /**
   * Names of tests that the part `variants` runs instead. Each upgrade scenario stays on Postgres with at least one release, most also on
   * MySQL, and the fixtures up to 5b5a124 also on MariaDB.
   */
  deferred: [
    '^(?:on |after a )?mariadb',
    '^on Postgres 17',
    // Slow cases that hardly depend on the server, and stay on Postgres
    '^on mysql (?:a renamed pipeline stops|after setup \\[|a reset takes a new id)',
    '^on mysql, with the config that init writes (?:a gap in an outbox|a new row does not hide|rows that waited in the log)',
    '^mysql: three processes of one pipeline are restarted',
    '^release 5b5a124 on postgres (?:events that|after a failover|its checkpoint|dead letters and|its open gaps|its doubt|a doubt that)',
    '^release (?:3493b3b on m|(?:eaeb910|2775013|9cf288a) on )',
    '^(?:checks|rebuilds) of release eaeb910 on mysql (?!a lost log)',
    '^(?:checks|rebuilds) of release (?:(?:eaeb910|2775013|9cf288a) on postgres|(?:9cf288a|3493b3b) on mysql)',
    '^ids of release 9cf288a on (?!mysql its key stamps)',
    '^(?:ids|environments|records|copies) of release 3493b3b on mysql (?!a replay from a time)',
    '^\\w+ of release \\w+ on mariadb',
    // It has to be built first, and an owner waits a while before it finishes a killed run.
    '^the installed 0\\.7\\.0',
  ],
};

export interface Feature {
  /** A pattern that matches one file. */
  readonly file: string;
  /** The beginning of each test's full name, which is the names of its suites and its own, joined by spaces. */
  readonly tests: readonly string[];
}

/**
 * An end-to-end case of each main feature. `test:ci` fails if one is renamed or skipped. Unless `CI` lists the whole file,
 * it runs only these tests, and the file's part runs the others.
 */
export const FEATURES: Readonly<Record<string, Feature>> = {
  'init to delivery': {
    file: 'integration/delivery/newcomer',
    tests: ['a new user on postgres', 'a new user on mysql'],
  },
  'init beside a config': {
    file: 'integration/cli/init-existing-config',
    tests: ['init on postgres loads no config', 'init on postgres continues beside its own config'],
  },
  "the manual's examples": {
    file: 'integration/guides/short-path',
    tests: ["the README's program", 'the guides of the short path'],
  },
  'a Postgres failover': {
    file: 'integration/failover/postgres-failover-repair',
    tests: ['on Postgres 16 a failover needs no command', 'on Postgres 16 the parked and the held key'],
  },
  'a MySQL failover': {
    file: 'integration/failover/mysql-failover-repair',
    tests: ['on mysql a crash of the primary needs no command', 'on mysql the parked and the held key'],
  },
  'shared connections': {
    file: 'integration/delivery/connection-counts',
    tests: ['on postgres five pipelines', 'on postgres an operation'],
  },
  'a repair': {
    file: 'integration/recovery/verify',
    tests: [
      'on postgres, with the config that init writes after the log is lost under load',
      'on mysql, with the config that init writes after the log is lost under load',
    ],
  },
  "an event's story": {
    file: 'integration/recovery/story',
    tests: ['the story of a key on postgres keeps the trouble'],
  },
  'several consumers': {
    file: 'integration/cli/several-pipelines',
    tests: ['without --pipeline, commands cover'],
  },
  'a rebuild': {
    file: 'integration/recovery/rebuild',
    tests: ['on postgres, a rebuild gives parked and pending events their effect once'],
  },
  'a plan, and the two verbs': {
    file: 'integration/recovery/two-verbs',
    tests: [
      'on postgres a replay clears nothing',
      'on postgres a plan fixes the keys',
      'on postgres --keys-changed-since',
    ],
  },
  'a failed rebuild in the console': {
    file: 'integration/browser/console-rebuilds',
    tests: ['on mysql, plans and results stay true'],
  },
  'a replay into an inbox': {
    file: 'integration/recovery/replay-restored-inbox',
    tests: [
      'on postgres, a replay into an inbox applies only what a restore has lost, through an inbox',
      'on postgres, a replay into an inbox refuses a key',
      'on mysql, a replay into an inbox refuses a range that reaches back further than the records',
    ],
  },
  'an inbox that has gone back': {
    file: 'integration/failover/inbox-lost-effects',
    tests: [
      'on postgres, a pipeline whose inbox has been restored stops before the next effect, until the printed replay has run, with an inbox',
      'on mysql, a pipeline whose inbox has been restored goes on once the loss is accepted',
    ],
  },
  "an ORM's inbox": {
    file: 'integration/orms/orm-inbox-app',
    tests: ["on postgres prisma: with init's config"],
  },
  "an ORM's chain": {
    file: 'integration/orms/orm-inbox-chains',
    tests: ['postgres: a chain on prisma an effect that', 'mysql: a chain on drizzle an effect that'],
  },
  "an inbox's environment": {
    file: 'integration/stores/inbox-environments',
    tests: [
      "on postgres, an inbox with two environments stops staging at production's database, and loses nothing, through an inbox",
      'on mysql, an inbox with two environments loses',
    ],
  },
  'changing events': {
    file: 'integration/recovery/changing-events',
    tests: ['on postgres, the guide to changing events takes'],
  },
  'shared transactions': {
    file: 'integration/stores/inbox-sharing',
    tests: ['postgres: shared transactions', 'mysql: shared transactions'],
  },
  'one config in every environment': {
    file: 'integration/orms/project-life',
    tests: ['a project with Prisma on postgres'],
  },
  'the starting line': {
    file: 'integration/cli/starting-line',
    tests: ['on postgres a set-up beside existing rows lets the first start deliver'],
  },
  'a dropped preview': { file: 'integration/cli/offset-names', tests: ['on mysql a dropped preview'] },
  'a physical copy': {
    file: 'integration/failover/physical-copy',
    tests: ['on postgres the printed command declares a failover'],
  },
  'a moved database': {
    file: 'integration/versions/moved-database',
    tests: ['on Postgres two dumps in a row'],
  },
  "a team's year": { file: 'integration/year/year', tests: ['one year'] },
  'a waiting key': {
    file: 'integration/delivery/waiting-keys',
    tests: ['on postgres held keys release the log'],
  },
  groups: {
    file: 'integration/delivery/groups',
    tests: ["postgres: with the config of init and groups one tenant's outage"],
  },
  'removing a tenant': { file: 'integration/cli/tenants-cli', tests: ['postgres a tenant is listed'] },
  "a container's process 1": {
    file: 'integration/cli/first-process',
    tests: ['as process 1, a signal ends the command run at SIGTERM', 'with npm as process 1 run warns'],
  },
  'a webhook': {
    file: 'integration/brokers/webhook-receivers',
    tests: ['a receiver in python handles each event once and in order'],
  },
  'a YAML config': {
    file: 'integration/cli/yaml-path',
    tests: ['on postgres, with the YAML that init writes, the short path'],
  },
  'an application in another language': {
    file: 'integration/guides/django',
    tests: ['the Django example applies each event once'],
  },
  Kafka: {
    file: 'integration/kafka/kafka-pipeline',
    tests: [
      'a pipeline on a topic of Kafka is shared by its processes',
      'a pipeline on a topic of Kafka gives a handler behind a relay',
    ],
  },
  NATS: {
    file: 'conformance/relay-nats',
    tests: ['the config that init writes survives SIGKILL'],
  },
  'the console behind a load balancer': {
    file: 'integration/browser/console-balanced',
    tests: ['the first screen has'],
  },
  'the console in a browser': {
    file: 'integration/browser/console',
    tests: ['the console shows a failing key with its error'],
  },
  "an operator's plan": {
    file: 'integration/browser/console-actions',
    tests: ['on postgres a discard takes only what its plan showed'],
  },
  'random actions of two operators': {
    file: 'integration/cli/planned-actions',
    tests: ['on postgres with seed 1,'],
  },
  'a short failover': {
    file: 'integration/failover/horizon',
    tests: ['with serial ids a lost slot and a promotion'],
  },
  'an erasure': {
    file: 'integration/recovery/erase',
    tests: ['on postgres, an erasure leaves rebuilds'],
  },
  'the erasure of a person': {
    file: 'integration/recovery/erase-person',
    tests: ['on postgres, erasing a person leaves neither payload nor key of a running pipeline'],
  },
  // Paths on which a fault loses events, and which no other case of CI runs.
  'several tables on MySQL': {
    file: 'integration/delivery/several-tables',
    tests: ['several tables on mysql a pattern keeps commit order'],
  },
  'tables that MySQL hides': {
    file: 'integration/cli/init-checks',
    tests: ['tables that mysql hides from the user are not passed over'],
  },
  'XA transactions and rollbacks': {
    file: 'integration/mysql/mysql-transactions',
    tests: [
      'XA: mysql rows come at XA COMMIT',
      'XA: mysql one larger than what is held',
      'transactions over two engines: mariadb what a rollback to a savepoint',
    ],
  },
  'a resumed snapshot': {
    file: 'integration/delivery/snapshot',
    tests: ['a start snapshot on mysql resumes after a crash, with rows'],
  },
  'pruning on MySQL': {
    file: 'integration/recovery/mysql-prune',
    tests: [
      'pruning on mysql finds old rows',
      'pruning on mysql keeps a row',
      'pruning on mysql keeps the rows of a partition',
    ],
  },
  'dead letters by id': {
    file: 'conformance/dead-letter-store',
    tests: ['postgres as a dead-letter store resolve,', 'postgres as a dead-letter store erase,'],
  },
  "an ORM's transaction at a timeout": {
    file: 'integration/orms/orm-inbox-abandoned',
    tests: [
      'postgres: an abandoned transaction on prisma keeps the spare connection',
      'postgres: an abandoned transaction on prisma takes no second connection',
    ],
  },
  'reading a topic again': {
    file: 'conformance/source-kafka',
    tests: [
      "Kafka as a log reader a reader from 'earliest'",
      'Kafka as a log reader a reader starts after any position',
      'Kafka as a log reader a reader starts at the first transaction',
      'Kafka as a log reader a position of another log',
    ],
  },
};

export interface Part {
  readonly about: string;
  readonly files: readonly string[];
  /** Beginnings of the paths whose change selects this part. */
  readonly concerns: readonly string[];
}

const POSTGRES = ['packages/postgres/', 'packages/source-kit/', 'packages/sql/'];
const MYSQL = ['packages/mysql/', 'packages/source-kit/', 'packages/sql/'];
const SOURCES = [...POSTGRES, ...MYSQL];
const RECOVERY = ['packages/recovery/', 'packages/stores/'];
const CLI = ['packages/cli/', 'packages/admin/', 'packages/telemetry/'];

/**
 * `npm run test:full`. A changed path that no part names, such as the core, the delivery engine or the test kit,
 * concerns every part.
 */
export const PARTS: Readonly<Record<string, Part>> = {
  variants: {
    about: 'the tests that npm test and test:ci defer by name: MariaDB, large cases, Postgres 17',
    files: [],
    concerns: [...SOURCES, ...RECOVERY],
  },
  servers: {
    about: 'the code that starts servers, the fixtures, and the alert rules',
    files: ['infra/servers/*', 'test/kit/*'],
    concerns: ['infra/prometheus/', 'packages/telemetry/'],
  },
  mutants: {
    about: 'more simulated schedules, and every mutation',
    files: ['test/simulation/*'],
    concerns: ['test/simulation/', ...RECOVERY],
  },
  chaos: {
    about: 'real processes under faults, on every database and through Kafka',
    files: ['integration/chaos/*'],
    concerns: ['test/chaos/', 'packages/kafka/', ...SOURCES, ...RECOVERY],
  },
  packaging: {
    about: 'older Nodes, package managers, bundlers, a git install, the image, and the demo',
    files: ['integration/packaging/*'],
    concerns: [
      'infra/release/',
      'infra/container/',
      'infra/kubernetes/',
      'test/integration/packaging/',
      'test/surface/programs/',
      'examples/',
      'packages/conformance/',
      ...CLI,
    ],
  },
  guides: {
    about: 'the example of each guide, as pasted, and the Django example',
    files: ['integration/guides/*'],
    concerns: [
      'docs/guides/',
      'docs/first-steps.md',
      'test/integration/guides/',
      'examples/django/',
      'packages/handlers/',
      ...CLI,
    ],
  },
  orms: {
    about: 'writing events, and the inbox, with drivers and ORMs',
    files: ['integration/orms/*'],
    concerns: [
      'packages/outbox/',
      'packages/handlers/src/inbox/',
      'test/integration/orms/',
      'docs/guides/',
      'examples/producers/',
      ...SOURCES,
    ],
  },
  browser: {
    about: 'the console in Chromium',
    files: ['integration/browser/*'],
    concerns: ['packages/admin/'],
  },
  kafka: {
    about: 'the Kafka source, relay and offset store',
    files: ['integration/kafka/*', 'conformance/*-kafka'],
    concerns: ['packages/kafka/', 'packages/source-kit/', 'packages/conformance/', 'packages/handlers/'],
  },
  brokers: {
    about: 'RabbitMQ, NATS, SQS, SNS, Pub/Sub and webhooks',
    files: ['integration/brokers/*', 'conformance/relay-*'],
    concerns: ['packages/handlers/', 'examples/'],
  },
  versions: {
    about: 'the version matrix of the databases, and major upgrades',
    files: ['integration/versions/*', 'conformance/source-*', 'conformance/log-reader-*'],
    concerns: ['packages/conformance/', 'docs/runbooks/', ...SOURCES],
  },
  failover: {
    about: 'replicas, promotions and lost commits',
    files: ['integration/failover/*'],
    concerns: ['docs/runbooks/', 'packages/cli/', ...SOURCES, ...RECOVERY],
  },
  year: {
    about: "a team's year, with an operator who only follows the messages",
    files: ['integration/year/*'],
    concerns: ['test/integration/year/', ...CLI, ...SOURCES, ...RECOVERY],
  },
  incidents: {
    about: 'what the alerts, status, health, the console and the log say in each incident',
    files: ['integration/incidents/*'],
    concerns: [
      'test/integration/incidents/',
      'infra/prometheus/',
      'docs/guides/monitoring.md',
      ...CLI,
      ...SOURCES,
      ...RECOVERY,
    ],
  },
  patroni: {
    about: 'switchovers and failovers under Patroni with etcd',
    files: ['integration/patroni/*'],
    concerns: ['docs/runbooks/', 'packages/cli/', 'packages/handlers/', ...POSTGRES, ...RECOVERY],
  },
  clusters: {
    about: 'HAProxy, Group Replication, Galera, semi-sync, PgBouncer and Sentinel',
    files: ['integration/clusters/*'],
    concerns: ['packages/cli/', 'packages/handlers/', ...SOURCES, ...RECOVERY],
  },
  recovery: {
    about: 'verify, repair, replay, history and pruning',
    files: ['integration/recovery/*', 'conformance/history-store'],
    concerns: ['packages/cli/', ...SOURCES, ...RECOVERY],
  },
  maintenance: {
    about: "the DBA's routine: locks, dumps, and where init puts our tables",
    files: ['integration/maintenance/*'],
    concerns: ['packages/cli/', 'packages/stores/', ...SOURCES],
  },
  postgres: {
    about: 'the Postgres source',
    files: ['integration/postgres/*'],
    concerns: ['docs/runbooks/', ...POSTGRES],
  },
  mysql: {
    about: 'the source for MySQL and MariaDB',
    files: ['integration/mysql/*'],
    concerns: MYSQL,
  },
  stores: {
    about: 'offsets, dead letters and the inbox',
    files: [
      'integration/stores/*',
      'conformance/offset-store',
      'conformance/dead-letter-store',
      'conformance/sql-state',
    ],
    concerns: [
      'packages/stores/',
      'packages/sql/',
      'packages/handlers/',
      'packages/conformance/',
      'packages/cli/',
    ],
  },
  cli: {
    about: 'commands, init, doctor, the admin API and telemetry',
    files: ['integration/cli/*'],
    concerns: [...CLI, ...SOURCES, ...RECOVERY],
  },
  delivery: {
    about: 'every other suite',
    files: ['integration/delivery/*', '*'],
    concerns: ['packages/handlers/', 'packages/outbox/', 'docs/guides/', ...CLI, ...SOURCES, ...RECOVERY],
  },
};
