export { ADMIN_TOKEN, adminFetch } from './admin-token.js';
export type { Committed } from './checker/commit-order.js';
export { CommittedLog, type CommittedRow } from './checker/committed-log.js';
export { judge } from './checker/judge.js';
export {
  faultless,
  idsOf,
  onceEach,
  type Finding,
  type JudgeOptions,
  type Judgement,
} from './checker/judgement.js';
export { MysqlCommittedLog } from './checker/mysql-committed-log.js';
export { PostgresCommittedLog } from './checker/postgres-committed-log.js';
export { axeViolations, type AxeViolation } from './axe-violations.js';
export { testBrowser, type TestBrowser } from './browser.js';
export { CommitWitness, type CommittedEvent, type CommittedTransaction } from './commit-witness.js';
export { EffectCounters } from './effect-counters.js';
export { FailoverStage, type StageOptions } from './failover/failover-stage.js';
export { GroupMembers } from './failover/group-members.js';
export { MysqlChain } from './failover/mysql-chain.js';
export { PatroniPair } from './failover/patroni-pair.js';
export { PostgresChain } from './failover/postgres-chain.js';
export { Cluster, STOCK } from './failover/postgres-cluster.js';
export { ShopProject, type CommandProcess } from './failover/shop-project.js';
export { SentinelPair } from './failover/sentinel-pair.js';
export { createShop, shopUrl, ShopWriter } from './failover/shop.js';
export { openSession, runSql, type Row } from './failover/sql-session.js';
export { stockSettings } from './stock-settings.js';
export { FileHistory, historyWriter } from './history-file.js';
export { History, MemoryHistory, recorded, type HistoryEntry, type Recorder } from './history.js';
export type { CommittedOffset, KafkaRecordToWrite, PartitionOfTopic } from './kafka-client.js';
export { kafkaCluster, type TestKafkaCluster } from './kafka-cluster-fixture.js';
export { testKafka, type TestKafka } from './kafka-fixture.js';
export type { KafkaGroup, KafkaGroupMember } from './kafka-groups.js';
export { kafkaPart, type KafkaPart } from './kafka-part.js';
export { kafkaProxy, type KafkaProxy } from './kafka-proxy.js';
export type { KafkaRecordRead } from './kafka-records.js';
export { commitLsnOf, comparePositions, lsnOf, lsnText } from './lsn.js';
export { MemoryDeadLetters } from './memory-dead-letters.js';
export { testMysqlDatabase, type TestMysqlDatabase } from './mysql-fixture.js';
export { MysqlCommitWitness, mysqlPlaceOf } from './mysql-commit-witness.js';
export { MysqlOutboxSession } from './mysql-outbox-session.js';
export {
  createMysqlOutbox,
  insertMysqlRows,
  mysqlOutboxSource,
  type MysqlOutboxSource,
} from './mysql-outbox.js';
export { MysqlTestOutbox } from './mysql-test-outbox.js';
export { NpmPackages, type NpmPackagesOptions } from './npm-packages.js';
export { ormPackages, ormReleases } from './orm-packages.js';
export { offsetsWith } from './offsets-with.js';
export { offsetName, offsetNameIn, savedOffset } from './saved-offset.js';
export { rowsInTurn, rowsOf, type OutboxRow } from './outbox-row.js';
export type { OutboxSession } from './outbox-session.js';
export { OutboxWriters, type WriterOptions } from './outbox-writers.js';
export { PageFaults } from './page-faults.js';
export { lifeOfTerm, runOfTerm } from './pipeline-process-protocol.js';
export type {
  OffsetsChoice,
  PipelineProcessOptions,
  ProcessReport,
  DatabaseChoice,
  SourceChoice,
} from './pipeline-process-protocol.js';
export { killInstants, type KillInstant, type KillPoint } from './planted-kill.js';
export { PipelineProcess, PipelineRuns, type ProcessExit } from './pipeline-process.js';
export type { PipelineSessionKind, PipelineSessions } from './pipeline-sessions.js';
export { PlantedClock } from './planted-clock.js';
export { PlantedDisk } from './planted-disk.js';
export { PostgresCommitWitness, type PostgresTransaction } from './postgres-commit-witness.js';
export { PostgresOutboxSession } from './postgres-outbox-session.js';
export {
  createOutbox,
  createOutboxTable,
  insertRows,
  outboxSource,
  type OutboxSource,
} from './postgres-outbox.js';
export { PostgresTestOutbox } from './postgres-test-outbox.js';
export { testDatabase, type TestDatabase } from './postgres-fixture.js';
export { testRedis, type TestRedis } from './redis-fixture.js';
export { testRedisCluster, type TestRedisCluster } from './redis-cluster-fixture.js';
export { asReader, readerOf } from './reader-role.js';
export { Random } from './random.js';
export {
  ScriptedFailure,
  ScriptedHandler,
  type HandlerBehaviour,
  type TurnView,
} from './scripted-handler.js';
export { PartitionStream, scriptedEvent, ScriptedMember, ScriptedPartitions } from './scripted-partitions.js';
export { seedVariable, testRandom, testSeed } from './seed.js';
export { ServersOnDemand, type MysqlServerKind } from './servers-on-demand.js';
export { providedUrl } from './servers.js';
export { TcpProxy, type SessionKind } from './tcp-proxy.js';
export { TestLog } from './test-log.js';
export { databaseKinds, sourceKinds, testOutbox, type DatabaseKind } from './open-test-outbox.js';
export { TestOutbox, type LogRelease, type SourceTuning } from './test-outbox.js';
export { TestPage, type TestPageOptions } from './test-page.js';
export { uniqueName } from './unique-name.js';
export { uniqueServerId } from './unique-server-id.js';
export { waitUntil, watchFor, type WaitOptions } from './wait-until.js';
export { restoreEnvironment } from './restore-environment.js';
export { createProjectFolder, programFile } from './programs.js';
export { slotWithDefaults, storedName, withOption, withoutDefaults } from './generated-config.js';
export { statementsOf } from './sql-script.js';
