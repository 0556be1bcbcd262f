/** Every process of a run imports this first, if `STRANDLINE_TEST_BOTH_WAYS` is set. */
import { registerHooks, type LoadHookSync } from 'node:module';

/** The library's bundle exports none of what `both-ways.ts` changes, so the module that has it is made to hand it over. */
const load: LoadHookSync = (url, context, next) => {
  const loaded = next(url, context);
  if (loaded.format !== 'module' || loaded.source === undefined) return loaded;
  const source = typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source);
  if (!/^var Comparison = class/m.test(source)) return loaded;
  const module = JSON.stringify(new URL('../both-ways.js', import.meta.url).href);
  return {
    ...loaded,
    source: `${source}
      import { compareBothWaysIntoFile } from ${module};
      compareBothWaysIntoFile({ Comparison, HORIZON_SCHEDULE, ORDER_EVIDENCE });`,
  };
};

registerHooks({ load });
