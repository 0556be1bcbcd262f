import { route } from 'strandline';

export default route(
  {
    ok: () => undefined,
    flaky(_event, ctx) {
      if (ctx.attempt === 1) throw new Error('flaky');
    },
  },
  { unknown: 'ignore' },
);
