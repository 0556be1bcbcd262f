import type { z } from '@hono/zod-openapi';
import type { InstanceDetails, QUESTIONS } from '@strandline/pipeline';
import type { keyEventsSchema, storySchema } from './key-events.js';
import type { skipPlanSchema } from './keys.js';
import type { discardedSchema, letterPlanSchema, retriedSchema, skippedSchema } from './letter-actions.js';
import type { pipelineDetailsSchema } from './pipelines.js';
import type { problemSchema } from './problem.js';
import type {
  auditSchema,
  bookmarkSchema,
  errorGroupsSchema,
  findingSchema,
  keySchema,
  keyWaitSchema,
  deadLetterCountsSchema,
  deadLetterSchema,
  offsetSchema,
  payloadSchema,
  pipelineSchema,
  strandListSchema,
  strandSchema,
  stuckKeysSchema,
} from './schemas.js';

/** The API's response types, for TypeScript clients such as the console. */
type WithDetails<T> = Omit<T, 'look'> & {
  readonly look: InstanceDetails;
  readonly report?: { readonly look?: InstanceDetails } | null;
};

import type { replaySchema } from './replay-schemas.js';

export type PipelineResponse = WithDetails<z.infer<typeof pipelineSchema>>;
export type PipelineDetailsResponse = WithDetails<z.infer<typeof pipelineDetailsSchema>>;
export type StrandResponse = z.infer<typeof strandSchema>;
export type StrandListResponse = z.infer<typeof strandListSchema>;
export type KeyResponse = z.infer<typeof keySchema>;
export type KeyWaitResponse = z.infer<typeof keyWaitSchema>;
export type StuckKeysResponse = z.infer<typeof stuckKeysSchema>;
export type QuestionLabels = typeof QUESTIONS;
export type ErrorGroupsResponse = z.infer<typeof errorGroupsSchema>;
export type StoryResponse = z.infer<typeof storySchema>;
export type KeyEventsResponse = z.infer<typeof keyEventsSchema>;
export type PayloadResponse = z.infer<typeof payloadSchema>;
export type DeadLetterResponse = z.infer<typeof deadLetterSchema>;
export type DeadLetterCountsResponse = z.infer<typeof deadLetterCountsSchema>;
export type LetterPlanResponse = z.infer<typeof letterPlanSchema>;
export type RetriedResponse = z.infer<typeof retriedSchema>;
export type SkippedResponse = z.infer<typeof skippedSchema>;
export type DiscardedResponse = z.infer<typeof discardedSchema>;
export type SkipPlanResponse = z.infer<typeof skipPlanSchema>;
export type BookmarkResponse = z.infer<typeof bookmarkSchema>;
export type ReplayResponse = z.infer<typeof replaySchema>;
export type FindingResponse = z.infer<typeof findingSchema>;
export type OffsetResponse = z.infer<typeof offsetSchema>;
export type AuditResponse = z.infer<typeof auditSchema>;
export type ProblemResponse = z.infer<typeof problemSchema>;
