export type { InboxAdapter, TransactionOf } from './common/adapter.js';
export { batchInbox, inbox, type BatchEffect, type Effect } from './define.js';
export { InboxEndedError, InboxError } from './common/errors.js';
export type { InboxOptions } from './common/options.js';
export { inboxReset, inboxStatements } from './statements/needs.js';
