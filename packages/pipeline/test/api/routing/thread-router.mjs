import { once } from 'node:events';
import { callRecordOf, PermanentError } from '@strandline/core';
import { route } from '@strandline/pipeline';

export default route(
  {
    ok: () => undefined,
    queued(_event, ctx) {
      callRecordOf(ctx).setQueued(true);
      callRecordOf(ctx).setQueued(false);
    },
    refused() {
      throw Object.assign(new PermanentError('401'), { isRefusal: true });
    },
    limited(event, ctx) {
      ctx.retryAfter(5_000, { rateLimited: event.key });
      throw new Error('429');
    },
    async hangs(_event, { signal }) {
      if (!signal.aborted) await once(signal, 'abort');
      signal.throwIfAborted();
    },
  },
  { unknown: 'ignore' },
);
