import { StrandlineError } from '@strandline/core';
import { contradicted, type Variables } from './addresses.js';

/** Throws `PIPELINE_CONFIG` if the exported variables would replace an address of the file. */
export function refuseContradiction(file: string, saved: Variables, exported: Variables): void {
  const names = contradicted(saved, exported);
  if (names.length === 0) return;
  throw new StrandlineError(
    'PIPELINE_CONFIG',
    `${file} contradicts the exported ${names.join(', ')}, so the command could act on another environment. Nothing was changed.`,
    `Run ${unsetCommand(names, exported)}, also for any secret that you exported with it, and repeat the command. ` +
      "To use the exported values, export all of the config's variables, and use no env file.",
  );
}

export function unsetCommand(names: readonly string[], exported: Variables): string {
  const set = names.flatMap((name) => [name, `${name}_FILE`]).filter((name) => name in exported);
  return `\`unset ${set.join(' ')}\``;
}
