/** Why an event is in the dead-letter table. */
export type DeadLetterReason =
  /** Its handler failed permanently. */
  | 'failed'
  /** It follows a parked event of the same key. */
  | 'behind'
  /** Its key had filled its share of the window. */
  | 'overflow'
  /** Its handler crashed the process. */
  | 'crash'
  /** An operator parked or skipped it. */
  | 'operator'
  /** Its row could not be mapped. The event has what could be read, and is never given to a handler. */
  | 'undeliverable';
