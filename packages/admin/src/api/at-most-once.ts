import { randomUUID } from 'node:crypto';
import type { Context, MiddlewareHandler, Next } from 'hono';
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import { decline, DECLINED } from './decline.js';

/** A console repeats an action for a minute or two, and sends its actions one after the other. */
const MAX_ACTIONS = 10_000;

/** Null if the action has not been carried out, and never will be. */
type Answer = { readonly status: ContentfulStatusCode; readonly json: string } | null;

/**
 * Lets the console repeat a change whose answer was lost. A browser also does that unasked, when a connection that it has reused
 * closes before the answer.
 *
 * Each response names this process in `Strandline-Process`. The console sends `Strandline-Action: <process> <random id>`, and any
 * other process declines that, because it cannot know what the named one has done. In the named process, the first request decides:
 *
 * - A POST is carried out, and its repetitions get the same answer.
 * - A GET withdraws the action, so that the console can give it to another process. A POST that arrives later is declined.
 *   The GET itself is declined if the action has been carried out.
 */
export function atMostOnce(): MiddlewareHandler {
  const process = randomUUID();
  const answers = new Map<string, Promise<Answer>>();
  const remember = (action: string, answer: Promise<Answer>): Promise<Answer> => {
    answers.set(action, answer);
    const [oldest = ''] = answers.keys();
    if (answers.size > MAX_ACTIONS) answers.delete(oldest);
    return answer;
  };
  return async (context, next) => {
    context.header('strandline-process', process);
    const action = context.req.header('strandline-action');
    if (action === undefined) return next();
    if (!action.startsWith(`${process} `)) return decline(context);
    const earlier = answers.get(action);
    if (context.req.method !== 'POST') {
      const answer = await (earlier ?? remember(action, Promise.resolve(null)));
      return answer === null ? next() : decline(context);
    }
    if (earlier === undefined) {
      await remember(action, carryOut(context, next));
      return undefined;
    }
    const answer = await earlier;
    if (answer === null) return decline(context);
    return context.body(answer.json, answer.status, { 'content-type': 'application/json' });
  };
}

async function carryOut(context: Context, next: Next): Promise<Answer> {
  await next();
  const status = context.res.status;
  if (status === DECLINED) return null;
  return { status: status as ContentfulStatusCode, json: await context.res.clone().text() };
}
