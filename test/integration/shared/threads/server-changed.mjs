let first;

/** Fails as an inbox does whose server has changed: in every call of the first session. */
export default function handle(event, ctx) {
  first ??= ctx.sessionId;
  if (ctx.sessionId === first) throw Object.assign(new Error('changed'), { code: 'INBOX_SERVER_CHANGED' });
}
