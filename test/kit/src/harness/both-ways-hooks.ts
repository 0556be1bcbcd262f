import type { LoadHook } from 'node:module';

/** The library's bundle exports none of what `both-ways.ts` changes, so the module that has it is made to hand it over. */
export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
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
