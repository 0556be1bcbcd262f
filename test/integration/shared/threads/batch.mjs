/** Takes batches. */
export default async function handle(events, ctx) {
  ctx.log.info({ ids: events.map(({ id }) => id), key: events[0]?.key }, 'batch');
}
