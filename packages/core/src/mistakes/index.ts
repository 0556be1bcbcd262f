export { markAsUsers } from './blame.js';
export { notePayloadSource, refuseChangedPayload } from './changed-payload.js';
export { checked, checkedEffect } from './checked.js';
export { stopWatchingWrites } from './follow-ups.js';
export { isCalledByUser, ownHandler, unwrapped } from './own-handler.js';
export { reportTo, type MistakeFinding } from './report.js';
export { delayRetry } from './unused-delay.js';
export { failureOf, isThenable, succeeded } from './results.js';
export { sendingHandler } from './sending-handler.js';
