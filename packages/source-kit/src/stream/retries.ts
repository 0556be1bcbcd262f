/** Milliseconds before opening starts over. */
export const START_OVER_DELAY = 100;

/** Internal: another process or the server changed something while the source was opening, so opening starts again. */
export class StartOverError extends Error {
  override readonly name = 'StartOverError';
}
