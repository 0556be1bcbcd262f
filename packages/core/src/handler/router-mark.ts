/** `route` makes a handler, and `routeEffect` the effect of an inbox. */
export type RouterKind = 'route' | 'routeEffect';

/** The same in any copy of Strandline. */
const ROUTER = Symbol.for('strandline.router');

export function markAsRouter(router: object, kind: RouterKind): void {
  Object.defineProperty(router, ROUTER, { value: kind });
}

/** Undefined for any other function. */
export function routerKindOf(handler: object): RouterKind | undefined {
  return (handler as { readonly [ROUTER]?: RouterKind })[ROUTER];
}
