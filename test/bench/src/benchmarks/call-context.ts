import { startJob } from '../processes/start-job.js';
import type { Figure } from '../report/figure.js';
import { ratios } from '../report/statistics.js';
import type { Stage } from './stage.js';

export async function callContext({ rows, rounds }: Stage): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const usesStorage of [false, true]) {
    const [own, shared]: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round += 1)
      for (const hasOwnContexts of round % 2 === 0 ? [true, false] : [false, true])
        (hasOwnContexts ? own : shared).push(
          await startJob('callContext', { rows, hasOwnContexts, usesStorage }).result,
        );
    figures.push(
      { name: `${usesStorage ? 'With' : 'Without'} an \`AsyncLocalStorage\``, unit: 'µs/event', rounds: own },
      { name: '  times a shared context', unit: 'ratio', rounds: ratios(own, shared) },
    );
  }
  return figures;
}
