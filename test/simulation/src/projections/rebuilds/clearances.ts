import type { ReplayPlan } from '@strandline/pipeline';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Request } from './request.js';
import type { Caller, Facts } from './table.js';

interface Clearance {
  readonly request: Request;
  readonly keys: readonly string[];
}

/**
 * The oracle of what may be cleared. A command clears only the keys of its plan, or without a plan those of its request, whatever
 * an unfinished run of its name holds. A replay and a dry run clear nothing.
 */
export class Clearances {
  readonly #facts: Pick<Facts, 'broken'>;
  readonly #byProcess = new Map<Process, Clearance>();

  constructor(facts: Pick<Facts, 'broken'>) {
    this.#facts = facts;
  }

  grant(process: Process, request: Request, plan: ReplayPlan | 'dry run' | undefined): void {
    const { key, keys = key === undefined ? KEYS : [key] } = request.keys;
    const clears = request.kind === 'rebuild';
    if (typeof plan === 'object' && plan.clears !== clears)
      this.#facts.broken('a plan is wrong about clearing', request.name);
    const shown = (one: string): boolean => plan !== 'dry run' && plan?.keys?.includes(one) !== false;
    this.#byProcess.set(process, { request, keys: clears ? keys.filter(shown) : [] });
  }

  /** The command was refused, so no owner may finish it. */
  revoke(process: Process): void {
    this.#byProcess.delete(process);
  }

  check(handler: Request['handler'], key: string, { process, replay }: Caller): void {
    const own = this.#byProcess.get(process);
    // An owner finishes the run of any process that has disappeared.
    const granted = own === undefined ? [...this.#byProcess.values()] : [own];
    const covers = ({ request, keys }: Clearance): boolean =>
      request.name === replay && request.handler === handler && keys.includes(key);
    if (granted.some(covers)) return;
    const isReplay = own?.request.kind === 'replay';
    this.#facts.broken(
      isReplay ? 'a replay clears' : 'a key outside the plan or request is cleared',
      `${handler} key ${key} by ${String(replay)} in ${process.name}`,
    );
  }
}
