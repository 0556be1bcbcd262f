export { ServerError, type ServerErrorCode } from './errors.js';
export type { ServerOrigin } from './origins/server-process.js';
export {
  preparePostgres,
  startPostgres,
  postgresUrlVariable,
  type PostgresServer,
} from './postgres/postgres.js';
export { createDatabase, dropDatabase } from './postgres/postgres-databases.js';
export {
  dumpPostgres,
  runPostgresTool,
  setNextTransactionId,
  upgradePostgres,
} from './postgres/postgres-tools.js';
export type { PostgresOptions } from './postgres/postgres-options.js';
export { startRedis, redisUrlVariable, type RedisServer } from './redis/redis.js';
export { prepareRedis } from './redis/redis-local.js';
export type { RedisOptions } from './redis/redis-options.js';
export { startSentinelGroup, type SentinelGroup } from './redis/sentinel.js';
export { prepareMysql, startMysql, mysqlUrlVariable } from './mysql/mysql.js';
export { binlogTool, type BinlogTool } from './mysql/binlog-tool.js';
export { mysqlDump } from './mysql/dump-tool.js';
export type { MysqlServer } from './mysql/mysql-server.js';
export { lowestReaderId, type MysqlOptions } from './mysql/mysql-options.js';
export {
  createMysqlDatabase,
  dropMysqlDatabase,
  endSession,
  sessionsOf,
  withConnection,
  type Session,
} from './mysql/mysql-databases.js';
export {
  isMysqlServerName,
  kindOf,
  mysqlServersOfRun,
  prepareMysqlServer,
  startMysqlServer,
  type MysqlServerName,
} from './mysql/servers-of-run.js';
export { startReplica, type MysqlReplica } from './mysql/replica.js';
export { startMysqlGroup, type MysqlGroup } from './mysql/group.js';
export { prepareMariadb, startMariadb, mariadbUrlVariable } from './mariadb/mariadb.js';
export { prepareGalera, startGalera, type GaleraCluster } from './mariadb/galera.js';
export { freePort } from './process/free-port.js';
export { bubblewrap, writeNodeImage } from './tools/container.js';
export { buildGoProgram } from './tools/go.js';
export { buildGoModule } from './tools/go-modules.js';
export { buildJavaDatabaseProgram } from './tools/java-databases.js';
export { nodeProgram } from './tools/node.js';
export { pythonEnvironment } from './tools/python-application.js';
export { phpDatabasesTool } from './tools/php-databases.js';
export { pythonTool } from './tools/python.js';
export { pythonOrmsTool } from './tools/python-orms.js';
export { activeRecordTool } from './tools/ruby-active-record.js';
export { startTool, type RunningTool } from './tools/running-tool.js';
export type { Tool } from './tools/tool.js';
export { startPgBouncer, type PgBouncer, type PgBouncerOptions } from './pgbouncer/pgbouncer.js';
export { startPatroni, type PatroniCluster, type PatroniOptions } from './patroni/patroni.js';
export type { PatroniNode } from './patroni/patroni-node.js';
export { preparePatroni } from './patroni/patroni-programs.js';
export { prepareHaproxy, startHaproxy, type HaproxyOptions } from './haproxy/haproxy.js';
export { promtool, type Promtool } from './prometheus/promtool.js';
export { chromium, type Chromium } from './browser/chromium.js';
export { startBrowser, type RunningBrowser } from './browser/browser.js';
export { kafkaBrokersVariable, prepareKafka, startKafka } from './kafka/kafka.js';
export type { KafkaServer } from './kafka/kafka-broker.js';
export { prepareKafkaCluster, startKafkaCluster, type KafkaCluster } from './kafka/kafka-cluster.js';
export type { KafkaOptions } from './kafka/kafka-options.js';
export type { KafkaSettings } from './kafka/kafka-settings.js';
export { prepareElasticmq, startElasticmq } from './brokers/elasticmq.js';
export type { LocalBroker } from './brokers/local-broker.js';
export { prepareMoto, startMoto } from './brokers/moto.js';
export { prepareNats, startNats } from './brokers/nats.js';
export { startPubsub } from './brokers/pubsub.js';
export {
  prepareRabbitmq,
  startRabbitmq,
  type RabbitmqOptions,
  type RabbitmqServer,
} from './brokers/rabbitmq.js';
