/**
 * Makes `instanceof type` also accept the instances of the class with this name in another copy of Strandline. A process
 * has two copies when, for example, a bundled handler throws a `PermanentError` to an installed pipeline. The names are
 * shared between versions, and must not change.
 */
export function recognizeAcrossCopies(type: abstract new (...args: never) => object, name: string): void {
  if (Object.hasOwn(type, Symbol.hasInstance)) return;
  const brand = Symbol.for(`strandline.class.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // Subclasses inherit this method, but the brand does not identify their instances.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}
