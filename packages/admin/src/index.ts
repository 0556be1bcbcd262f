export { parseAddress, type Address } from './address.js';
export type { AppOptions } from './admin-app.js';
export { AdminServer } from './admin-server.js';
export type {
  AuditResponse,
  BookmarkResponse,
  ErrorGroupsResponse,
  FindingResponse,
  KeyResponse,
  KeyEventsResponse,
  StoryResponse,
  KeyWaitResponse,
  QuestionLabels,
  DeadLetterResponse,
  DeadLetterCountsResponse,
  DiscardedResponse,
  LetterPlanResponse,
  RetriedResponse,
  SkippedResponse,
  SkipPlanResponse,
  OffsetResponse,
  PayloadResponse,
  PipelineResponse,
  PipelineDetailsResponse,
  ProblemResponse,
  ReplayResponse,
  StrandResponse,
  StrandListResponse,
  StuckKeysResponse,
} from './api/response-types.js';
export type { Sample } from './live/history.js';
export { checkPath, mounted, type MountedAdmin } from './mounted.js';
export { consolePage } from './page/console-page.js';
