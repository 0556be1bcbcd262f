import { setTimeout as sleep } from 'node:timers/promises';
import { threadId } from 'node:worker_threads';

/**
 * What the payload of an event asks for, step by step, and what is done written down in the log: lines come to the main thread in
 * order, also the last ones of a thread that ends.
 */
export default async function handle(event, ctx) {
  const write = (what) => {
    const { id, key, position } = event;
    ctx.log.info({ what, id, key, position, attempt: ctx.attempt, at: Date.now(), threadId }, 'history');
  };
  const { do: steps = [] } = JSON.parse(event.payloadText ?? '{}');
  write('started');
  try {
    for (const step of steps) await act(step, ctx, event);
  } catch (error) {
    write('failed');
    throw error;
  }
  write('succeeded');
}

handle.close = async () => {
  await sleep(1);
};

const held = new Map();

async function act(step, ctx, event) {
  switch (step.what) {
    case 'sleep':
      await sleep(step.ms);
      break;
    case 'work':
      busy(step.ms);
      break;
    // Once: at the first attempt in this or another thread.
    case 'exit':
      if (ctx.attempt <= (step.attempts ?? 1)) process.exit(3);
      break;
    case 'throw-outside':
      if (ctx.attempt > (step.attempts ?? 1)) break;
      setImmediate(() => {
        throw new Error('outside of the handler');
      });
      await new Promise(() => undefined);
      break;
    case 'fill-memory':
      if (ctx.attempt === 1) fill();
      break;
    case 'hang':
      if (ctx.attempt <= (step.attempts ?? 1)) busy(Infinity);
      break;
    case 'hang-later':
      if (ctx.attempt > (step.attempts ?? 1)) break;
      await sleep(step.ms);
      busy(Infinity);
      break;
    case 'until-aborted':
      ctx.log.info({ id: event.id }, 'waits for its signal');
      await new Promise((_, reject) => {
        ctx.signal.addEventListener('abort', () => {
          ctx.log.info({ id: event.id, reason: ctx.signal.reason }, 'has its signal');
          reject(ctx.signal.reason);
        });
      });
      break;
    case 'never':
      if (ctx.attempt <= (step.attempts ?? 1)) await new Promise((resolve) => held.set(event.id, resolve));
      break;
    case 'fail':
      if (ctx.attempt <= step.attempts) {
        ctx.retryAfter(step.retryAfter ?? 0);
        throw Object.assign(new RangeError('is to fail', { cause: new Error('deeper') }), {
          code: 'E_TO_FAIL',
          status: 503,
        });
      }
      break;
    case 'tell': {
      const { pipeline, replay, attempt, idempotencyKey, settledBefore } = ctx;
      const told = { pipeline, replay, attempt, idempotencyKey, settledBefore, payload: event.payloadText };
      ctx.log.info({ ...told, same: ctx.idempotencyKeyOf({ ...event }) }, 'told');
      ctx.log.debug({}, 'for whoever wants it');
      ctx.log.child({ more: 1 }).warn({ err: new TypeError('odd'), odd: () => 1 }, 'odd');
      break;
    }
    default:
      throw new Error(`no such step: ${step.what}`);
  }
}

function busy(ms) {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

function fill() {
  const rest = [];
  for (;;) rest.push(Array.from({ length: 10_000 }, (_, i) => ({ i })));
}
