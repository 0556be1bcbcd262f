import { InvariantError, warning, type Logger } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import { PipelineError } from '../support/errors.js';
import { decide } from './decide.js';
import type { Facts, Intent, Objection } from './facts.js';

export type Read = <Name extends keyof Facts>(name: Name) => Promise<Facts[Name]>;

/** How to read each fact. A reader gets another fact through `read`, so that all rules judge the same one. */
export type Readers = {
  readonly [Name in keyof Facts]?: (read: Read) => Facts[Name] | Promise<Facts[Name]>;
};

class Unread extends Error {
  constructor(readonly fact: keyof Facts) {
    super(fact);
  }
}

/**
 * Runs `decide`, and reads only the facts that it needs, once each. Some cost a login or seconds of waiting, or need a server that may
 * be down. When a rule looks at an unread fact, the decision is abandoned, and made again after that fact has been read.
 */
export async function judge(intent: Intent, readers: Readers): Promise<readonly Objection[]> {
  const known = new Map<keyof Facts, unknown>();
  const read: Read = async (name) => {
    const reader = readers[name];
    if (reader === undefined) throw new InvariantError(`${intent} cannot read the fact ${name}`);
    if (!known.has(name)) known.set(name, await reader(read));
    return known.get(name) as Facts[typeof name];
  };
  const facts = new Proxy({} as Facts, {
    get(_facts, name: keyof Facts): unknown {
      if (!known.has(name)) throw new Unread(name);
      return known.get(name);
    },
  });
  for (;;) {
    try {
      return decide(intent, facts);
    } catch (error) {
      if (!(error instanceof Unread)) throw error;
      await read(error.fact);
    }
  }
}

/** Logs the warnings, and throws the refusal with `note` after its problem. */
export function enforce(objections: readonly Objection[], log: Logger, note = ''): void {
  for (const objection of objections) {
    const { refuses, code = 'PIPELINE_IDENTITY', problem, cause, differences } = objection;
    if (refuses)
      throw new PipelineError(
        code,
        problem + note,
        objection,
        cause === undefined ? {} : { cause, transient: true },
      );
    if (cause !== undefined) log.warn({ err: errorFields(cause) }, problem);
    else log.warn(differences ? { differences } : warning(code, objection), problem);
  }
}
