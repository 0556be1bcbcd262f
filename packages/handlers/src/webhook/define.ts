import {
  eventsIn,
  warning,
  type HandlerContext,
  type HandlerParts,
  type Logger,
  type OutboxEvent,
} from '@strandline/core';
import { sendingHandler } from '@strandline/core/mistakes';
import { RemoteRebuilds } from '../rebuild.js';
import { BatchDelivery, type BatchSender } from './batch-delivery.js';
import { diagnose } from './diagnose.js';
import { givenBatchError } from './errors.js';
import { messageOf } from './message.js';
import {
  validate,
  validateBatch,
  type BatchWebhookOptions,
  type ValidOptions,
  type WebhookOptions,
} from './options.js';
import { unusedProxyNotice } from './proxy-options.js';
import { Sender } from './sender.js';
import { targetOf } from './target.js';

type WebhookParts = Required<Pick<HandlerParts, 'diagnose' | 'close'>> & Pick<HandlerParts, 'open'>;

export type WebhookHandler = ((event: OutboxEvent, ctx: HandlerContext) => Promise<void>) & WebhookParts;

export type BatchWebhookHandler = ((events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>) &
  WebhookParts;

/**
 * A handler that posts each event to a URL, signed according to Standard Webhooks. A 2xx response settles the event.
 * Temporary failures are retried by the pipeline's policy, after the previous request has ended; others are permanent.
 *
 * @throws WebhookError `WEBHOOK_CONFIG`. The handler rejects with `WEBHOOK_…`.
 */
export function webhook(options: WebhookOptions): WebhookHandler {
  const valid = validate(options);
  const sender = new Sender(valid);
  const rebuilds = rebuildsOf(valid);
  const handle = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    if (Array.isArray(event)) throw givenBatchError();
    rebuilds.beforeSending(ctx);
    await sender.post(messageOf(event, targetOf(event, valid), valid, ctx), event, ctx);
  };
  return Object.assign(sendingHandler(handle, rebuilds), lifecycleOf(valid, sender));
}

/**
 * `webhook` for a pipeline with `batch`. It posts JSON arrays of events, split by URL, `max` and `maxBytes`, and keeps each
 * key's order. The receiver can report single events as failed.
 */
export function webhookBatch(options: BatchWebhookOptions): BatchWebhookHandler {
  const valid = validateBatch(options);
  const shared: BatchSender = { options: valid, sender: new Sender(valid), accepted: new WeakSet() };
  const rebuilds = rebuildsOf(valid);
  const handle = (given: readonly OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    const events = eventsIn(given);
    rebuilds.beforeSending(ctx);
    return new BatchDelivery(shared, ctx).send(events);
  };
  return Object.assign(sendingHandler(handle, rebuilds), lifecycleOf(valid, shared.sender));
}

function rebuildsOf({ body, clearsOnRebuild }: ValidOptions): RemoteRebuilds {
  const place = body === 'envelope' ? "envelope's field rebuild" : 'header strandline-rebuild';
  const guide = 'docs/guides/webhooks.md#rebuilds';
  return new RemoteRebuilds(
    { name: 'webhook', reader: 'receiver', ids: 'idempotencyKey or webhook-id', place, guide },
    clearsOnRebuild,
  );
}

/** The logs that have the warning about an unused proxy. The handlers of a pipeline share one. */
const WARNED = new WeakSet<Logger>();

function lifecycleOf(valid: ValidOptions, sender: Sender): WebhookParts {
  let notice = unusedProxyNotice(valid.proxy, valid.refusePrivateAddresses);
  return {
    open: (request) => {
      if (notice !== null && !WARNED.has(request.log)) {
        WARNED.add(request.log);
        request.log.warn(warning('WEBHOOK_CONFIG', notice.remedy), notice.problem);
      }
      notice = null;
      return sender.open();
    },
    diagnose: ({ signal }) => diagnose(valid, signal),
    close: () => sender.close(),
  };
}
