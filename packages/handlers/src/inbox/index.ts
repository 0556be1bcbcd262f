export type { InboxAdapter, TransactionOf } from './adapter.js';
export { batchInbox, inbox, type BatchEffect, type Effect } from './define.js';
export { InboxEndedError, InboxError, type InboxErrorCode } from './errors.js';
export type { InboxOptions } from './options.js';
export { inboxStatements } from './needs.js';
