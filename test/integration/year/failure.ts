import type { Violation } from './oracle.js';

/** A fault of the product. A shortened sequence must fail with the same kind. */
export class Failure extends Error {
  readonly kind: string;

  constructor(kind: string, detail: string) {
    super(`${kind}: ${detail}`);
    this.kind = kind;
  }
}

export function throwViolations(environment: string, violations: readonly Violation[]): void {
  const [first] = violations;
  if (first === undefined) return;
  const details = violations.slice(0, 4).map(({ detail }) => detail);
  throw new Failure(`Broken rule "${first.rule}"`, `in ${environment}: ${details.join(' | ')}`);
}
