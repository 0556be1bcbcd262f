/* YAML shares its validation with `definePipeline` and the factories, whose messages also offer what only code can give. */

/** The options of a pipeline that take only code, and the remedy for each. */
export const CODE_OPTIONS: Readonly<Record<string, string>> = {
  threads: 'Remove it. To send more events at once, raise concurrency.',
  load: 'Remove it, and name a webhook or relay in handle.',
  log: 'Remove it. The variable LOG_LEVEL sets the level.',
  onReplayStart:
    'Remove it. If the destination clears a key when a rebuild begins, add clearsOnRebuild: true to the options of the webhook or relay.',
};

const REWRITES: readonly (readonly [RegExp, string])[] = [
  [/(?: is [^:]*:)? must be a function(?=\.)/g, ' is not an option in YAML'],
  [/,? or a (?:synchronous )?function(?: that returns one| of the row)?/g, ''],
  [/a synchronous function or /g, ''],
  [new RegExp(`(?<=The options are [\\w, ]*), (?:${Object.keys(CODE_OPTIONS).join('|')})\\b`, 'g'), ''],
];

/** A validation message without the choices that YAML cannot hold. */
export function withoutCode(problem: string): string {
  return REWRITES.reduce((text, [pattern, replacement]) => text.replaceAll(pattern, replacement), problem);
}
