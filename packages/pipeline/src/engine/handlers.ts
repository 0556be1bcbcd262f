/**
 * What a turn ends with that shall not count, and whose events wait for their turn as before: the log may have become another
 * owner's before its handler was called, its key was stopped, or its thread ended and it had no part in that.
 */
export const NOT_CALLED = Symbol('not called');
