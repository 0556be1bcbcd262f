import type { Context } from 'hono';

/** This is no error status, for which a balancer might take the process out of service. */
export const DECLINED = 204;

/**
 * Answers a request that is meant for another process. The connection is closed, because a balancer that chooses by connection
 * would bring the client's next try here again.
 */
export async function decline(context: Context): Promise<Response> {
  // Closing a socket with unread data resets it, and the client may then lose the answer.
  await context.req.arrayBuffer().catch(() => undefined);
  return context.body(null, DECLINED, { connection: 'close' });
}
