import { PermanentError } from '@strandline/core';
import { problemWarning } from '../support/warnings.js';
import type { Handler } from './options.js';

/** The handler that `init` writes, without the whitespace and punctuation that formatters and compilers change. */
const STUB = 'handle(event,ctx){ctx.log.info({id:event.id,type:event.type},handled)}';
/** Milliseconds between warnings. */
const INTERVAL = 60_000;

/**
 * Makes the stub of `init` warn that it settles events, and park them in production. It is recognized by its text, so that the configs of earlier
 * releases warn too, and so that the warning ends with the first edit. Any other handler is returned as it is.
 */
export function warnIfStub(handler: Handler): Handler {
  if (Function.prototype.toString.call(handler).replaceAll(/[\s'"`;]|,(?=\s*\})/g, '') !== STUB)
    return handler;
  if (process.env['NODE_ENV'] === 'production')
    return () => {
      throw new PermanentError(
        'The handler is still the stub that init wrote, and NODE_ENV is production. Put your code in handle, and then retry the parked keys.',
      );
    };
  let dueAt = 0;
  return (event, ctx) => {
    if (performance.now() >= dueAt) {
      dueAt = performance.now() + INTERVAL;
      ctx.log.warn(
        problemWarning('MISTAKE', 'Put your code in handle.'),
        'the handler is still the stub that init wrote: it only logs events, and they are not delivered again',
      );
    }
    return handler(event, ctx);
  };
}
