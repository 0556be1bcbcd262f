/**
 * Call it after ioredis has loaded. ioredis declares a subclass of `String`, upon which V8 turns `String.prototype` into a dictionary
 * and stops inlining its methods. A loop over `charCodeAt` then takes 7 to 15 times as long, in the application's code too.
 * Enumerating an object makes V8 optimize its prototypes again, and has no effect that a program can observe.
 */
export function restoreFastStrings(): void {
  const heir = Object.create(String.prototype) as object;
  // A minifier would remove a loop without a body.
  for (const name in heir) Reflect.has(heir, name);
}
