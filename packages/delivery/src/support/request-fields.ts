import type { Source } from '@strandline/core';
import { overlay } from './overlay.js';

/** A source whose requests have further fields, unless they have them already. Every method takes one request, or nothing. */
export function withRequestFields<Given extends Source>(source: Given, fields: () => object): Given {
  return new Proxy(overlay(source, {}), {
    get(target, name): unknown {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      return (request?: object, ...rest: unknown[]): unknown =>
        Reflect.apply(member, source, [{ ...fields(), ...request }, ...rest]);
    },
  });
}
