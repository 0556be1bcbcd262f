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
