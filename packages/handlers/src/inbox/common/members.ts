export type Fields = Readonly<Record<PropertyKey, unknown>>;

/** Knex's transaction is a function. */
export function fieldsOf(value: unknown): Fields {
  return Object(value) as Fields;
}

export function has(
  value: unknown,
  type: 'function' | 'number' | 'object',
  ...fields: readonly string[]
): boolean {
  return fields.every((field) => {
    const found = fieldsOf(value)[field];
    return typeof found === type && found !== null;
  });
}

/** Whether it has all these methods. */
export function offers(value: unknown, ...methods: readonly string[]): boolean {
  return has(value, 'function', ...methods);
}

/**
 * Whether a method is the one that the library has defined, and is not wrapped, replaced or overridden.
 * @param instance the object whose classes define it, if `owner` is a proxy that hides them
 */
export function isOriginal(owner: unknown, method: string, instance: unknown = owner): boolean {
  let original: unknown;
  for (
    let from = Reflect.getPrototypeOf(fieldsOf(instance));
    from !== null;
    from = Reflect.getPrototypeOf(from)
  )
    if (Object.hasOwn(from, method)) original = fieldsOf(from)[method];
  return typeof original === 'function' && original.name === method && fieldsOf(owner)[method] === original;
}
