import { RATE_LIMITED, type RateLimited } from '../../engine/handler-context.js';
import type { ByteReader, ByteWriter } from './bytes.js';
import { restoreThrown, thrownText } from './thrown.js';

/** How a call ended in its thread. */
export type Answer =
  | { readonly id: number; readonly how: 'succeeded' | 'not-called' }
  | {
      readonly id: number;
      readonly how: 'failed';
      readonly error: unknown;
      /** What `ctx.retryAfter` asked for, in milliseconds. */
      readonly notBefore: number;
      readonly rateLimited: RateLimited;
    };

const HOW: readonly Answer['how'][] = ['succeeded', 'not-called', 'failed'];

export function writeAnswer(to: ByteWriter, answer: Answer): void {
  to.word(answer.id);
  to.byte(HOW.indexOf(answer.how));
  if (answer.how !== 'failed') return;
  to.number(answer.notBefore);
  to.byte(RATE_LIMITED.indexOf(answer.rateLimited));
  to.text(thrownText(answer.error));
}

export function readAnswer(from: ByteReader): Answer {
  const id = from.word();
  const how = HOW[from.byte()] ?? 'succeeded';
  if (how !== 'failed') return { id, how };
  const notBefore = from.number();
  const rateLimited = RATE_LIMITED[from.byte()] ?? null;
  return { id, how, notBefore, rateLimited, error: restoreThrown(from.words()) };
}
