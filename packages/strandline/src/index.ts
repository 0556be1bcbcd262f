import './bundle-require.js';
import { recognizeAcrossCopies } from '@strandline/core';
import { InboxEndedError, InboxError } from '@strandline/handlers/inbox';
import { BrokerError, BrokerRefusedError } from '@strandline/handlers/relay';
import { WebhookError, WebhookRefusedError } from '@strandline/handlers/webhook';
import { RelayError, RelayRefusedError } from '@strandline/kafka/relay';
import { KafkaSourceError } from '@strandline/kafka/source';
import { MysqlSourceError } from '@strandline/mysql';
import { InvalidEventError, PipelineError } from '@strandline/pipeline';
import { PostgresSourceError } from '@strandline/postgres';
import { LettersError } from '@strandline/stores/sql';

// An `as` below keeps the name under which a type was first released.
export { setup, type SetupOptions, type SetupReport } from '@strandline/cli/setup';
export {
  DeferError,
  OwnershipLostError,
  PermanentError,
  StrandlineError,
  type RemedyCommand,
  type Bookmark,
  type Controls,
  type DeadLetter,
  type DeadLetterStoreClient,
  /** @deprecated Use `DeadLetterStoreClient`. */
  type DeadLetterStoreClient as DeadLetterDesk,
  type DeadLetterStore,
  type Duration,
  type HeldKey,
  type DeadLetterCounts,
  /** @deprecated Use `DeadLetterCounts`. */
  type DeadLetterCounts as LetterCounts,
  type DeadLetterFilter,
  /** @deprecated Use `DeadLetterFilter`. */
  type DeadLetterFilter as LetterFilter,
  type Logger,
  type MigrationReport,
  type OffsetStore,
  type Order,
  type OutboxEvent,
  type Position,
  type RetryPolicy,
  type RowTime,
  type Size,
  type Source,
  type Transaction,
} from '@strandline/core';
export { deadLetterDesk, deadLetters, LettersError, type DeadLettersOptions } from '@strandline/stores/sql';
export {
  batchInbox,
  inbox,
  InboxEndedError,
  InboxError,
  type BatchEffect,
  type Effect,
  type InboxAdapter,
  type InboxOptions,
  type TransactionOf,
} from '@strandline/handlers/inbox';
export {
  BrokerError,
  BrokerRefusedError,
  relayNats,
  relayPubsub,
  relayRabbitmq,
  relaySns,
  relaySqs,
  type AddressRule,
  type AwsClient,
  type AwsRelayOptions,
  type BrokerErrorCode,
  type BrokerRelay,
  type BrokerRelayOptions,
  type NatsClient,
  type PubsubClient,
  type RabbitmqClient,
  type RelayNatsOptions,
  type RelayPubsubOptions,
  type RelayRabbitmqOptions,
  type RelaySnsOptions,
  type RelaySqsOptions,
} from '@strandline/handlers/relay';
export { fileOffsets, memoryOffsets } from '@strandline/stores/local';
export { redisOffsets } from '@strandline/stores/redis';
export {
  definePipeline,
  env,
  hashedKey,
  InvalidEventError,
  listen,
  PipelineError,
  route,
  routeEffect,
  type BatchContext,
  type BatchHandler,
  type BatchOptions,
  type BatchPipelineOptions,
  type BookmarkClient,
  /** @deprecated Use `BookmarkClient`. */
  type BookmarkClient as BookmarkDesk,
  type BookmarkView,
  type BreakerOptions,
  type BreakerStatus,
  type ControlClient,
  /** @deprecated Use `ControlClient`. */
  type ControlClient as ControlDesk,
  type FilterOption,
  type GroupsOptions,
  type GroupsStatus,
  type GroupStatus,
  type Handler,
  type HandlerContext,
  type Intervention,
  type KeyView,
  type InstanceDetails,
  type DeadLetterPageOptions,
  /** @deprecated Use `DeadLetterPageOptions`. */
  type DeadLetterPageOptions as LetterPage,
  type LogKeys,
  type OffsetClient,
  /** @deprecated Use `OffsetClient`. */
  type OffsetClient as OffsetDesk,
  type OffsetMove,
  type FormerOffsetView,
  type OffsetView,
  type DestroyItem,
  type DestroyOptions,
  type ErasedPipeline,
  type EraseOptions,
  type EraseReport,
  type ErrorGroup,
  type ErrorGroups,
  type HungCall,
  type RetriedKeys,
  type Pipeline,
  type DeadLetterClient,
  /** @deprecated Use `DeadLetterClient`. */
  type DeadLetterClient as PipelineDesk,
  type PipelineOptions,
  type PipelineStatus,
  type HistoryClient,
  type HistoryCoverage,
  type HistoryOptions,
  type IncompleteKey,
  type KeyCounts,
  type KeyEvents,
  type RecordedEvent,
  type PruneStatus,
  /** @deprecated Use `PruneStatus`. */
  type PruneStatus as PruneFigures,
  type PruneOptions,
  type PruneReport,
  type PruneRequest,
  type LogGap,
  type MissingRow,
  type RepairOptions,
  type RepairReport,
  type VerifyOptions,
  type VerifyReport,
  type Replay,
  type RebuildOptions,
  type ReplayOptions,
  type LoadedHandlers,
  type LoadHandlers,
  type ReplayStart,
  type ReplayPreview,
  type ReplayStatus,
  type ReplaySummary,
  type StartFromOptions,
  type StartFromStatus,
  type WaitOptions,
  type WaitResult,
  type RouteOptions,
  type Router,
  type CompleteRoutes,
  type Routes,
  type SkipOptions,
  type SkippedEvent,
  type StrandList,
  type StrandQuery,
  type StrandView,
  type StrandlineEventName,
  type StrandlineEvents,
  type TailOptions,
  type ThreadedPipelineOptions,
  type ThreadsOptions,
  type ThreadsStatus,
  type Totals,
  type HandlerCall,
  /** @deprecated Use `HandlerCall`. */
  type HandlerCall as Turn,
  type TypedEvent,
} from '@strandline/pipeline';
export {
  relayKafka,
  RelayError,
  RelayRefusedError,
  type Compression,
  type Converter,
  type HeadersRule,
  type KafkaRelay,
  type RelayErrorCode,
  type RelayKafkaOptions,
  type RelayStatus,
  type TopicRule,
} from '@strandline/kafka/relay';
export {
  kafka,
  KafkaSourceError,
  type KafkaOptions,
  type KafkaSourceErrorCode,
  type RecordOptions,
} from '@strandline/kafka/source';
export type {
  ColumnField,
  JsonPath,
  OutboxField,
  OutboxKey,
  OutboxPreset,
  OutboxRow,
  OutboxesOptions,
  OutboxTableOptions,
} from '@strandline/source-kit';
export { mysql, MysqlSourceError, type MysqlOptions, type MysqlSourceOptions } from '@strandline/mysql';
export {
  postgres,
  PostgresSourceError,
  type OutboxMessageOptions,
  type PostgresOptions,
  type RetentionOptions,
} from '@strandline/postgres';
export { mysqlPoolOptions, postgresPoolOptions } from '@strandline/sql';
export {
  webhook,
  webhookBatch,
  WebhookError,
  WebhookRefusedError,
  type BatchWebhookHandler,
  type BatchWebhookOptions,
  type WebhookErrorCode,
  type WebhookForwardOptions,
  type WebhookHandler,
  type WebhookOptions,
  type WebhookTlsOptions,
} from '@strandline/handlers/webhook';

// The classes of the core do this themselves, because a thread tests for them without loading this module.
const errorClasses = {
  BrokerError,
  BrokerRefusedError,
  InboxEndedError,
  InboxError,
  InvalidEventError,
  KafkaSourceError,
  LettersError,
  MysqlSourceError,
  PipelineError,
  PostgresSourceError,
  RelayError,
  RelayRefusedError,
  WebhookError,
  WebhookRefusedError,
};
for (const [name, type] of Object.entries(errorClasses)) recognizeAcrossCopies(type, name);
