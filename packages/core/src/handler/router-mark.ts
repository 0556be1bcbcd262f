/** `route` makes a handler, and `routeEffect` the effect of an inbox. Releases up to 0.4.0 marked both with true. */
export type RouterKind = 'route' | 'routeEffect' | true;

/** The same in any copy of Strandline. */
const ROUTER = Symbol.for('strandline.router');

export function markAsRouter(router: object, kind: RouterKind): void {
  Object.defineProperty(router, ROUTER, { value: kind });
}

/** Undefined for any other function. */
export function routerKindOf(handler: object): RouterKind | undefined {
  return (handler as { readonly [ROUTER]?: RouterKind })[ROUTER];
}

/** Part of the type of `tx` in an inbox whose client has the type `any`. No value has this member. */
export interface UntypedTransaction {
  readonly '~untyped': true;
}
