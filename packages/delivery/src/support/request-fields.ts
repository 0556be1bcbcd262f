import type { Source } from '@strandline/core';
import { overlay } from './overlay.js';

/** A source whose requests have further fields, unless they have them already. Every method takes one request, or nothing. */
export function withRequestFields<Given extends Source>(source: Given, fields: () => object): Given {
  const marking = <Part extends object>(part: Part): Part =>
    new Proxy(overlay(part, {}), {
      get(target, name): unknown {
        const member: unknown = Reflect.get(target, name);
        if (name === 'urlDatabase') return source.urlDatabase && marking(source.urlDatabase);
        if (typeof member !== 'function') return member;
        return (request?: object, ...rest: unknown[]): unknown =>
          Reflect.apply(member, part, [{ ...fields(), ...request }, ...rest]);
      },
    });
  return marking(source);
}
