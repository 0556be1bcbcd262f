import type { Beginning } from './team/team.js';

/** A step's name, and its arguments. */
export type Taken = readonly [name: string, ...args: string[]];

/** As text: `postgres 17 from 0.7.0: hold(production,orders) upgrade-strandline()`, or `mysql gtids: park(staging)`. */
export interface Sequence {
  readonly beginning: Beginning;
  readonly steps: readonly Taken[];
}

export function formatStep([name, ...args]: Taken): string {
  return `${name}(${args.join(',')})`;
}

export function formatSequence({ beginning: { kind, version, gtids, release }, steps }: Sequence): string {
  const words = [kind, version, gtids === true && 'gtids', release !== 'current' && `from ${release}`];
  return `${words.filter(Boolean).join(' ')}: ${steps.map(formatStep).join(' ')}`;
}

export function parseSequence(text: string): Sequence {
  const match = /^(postgres|mysql|mariadb)( \d+)?( gtids)?( from 0\.7\.0)?:((?: [\w-]+\([^ ()]*\))*)$/.exec(
    text.trim(),
  );
  if (match === null) throw new Error(`This is no sequence: ${text}`);
  const [, kind, version, gtids, old, steps = ''] = match;
  return {
    beginning: {
      kind: kind as Beginning['kind'],
      ...(version !== undefined && { version: Number(version) }),
      gtids: gtids !== undefined,
      release: old === undefined ? 'current' : '0.7.0',
    },
    steps: [...steps.matchAll(/([\w-]+)\((.*?)\)/g)].map(([, name = '', args = '']) => [
      name,
      ...args.split(',').filter(Boolean),
    ]),
  };
}
