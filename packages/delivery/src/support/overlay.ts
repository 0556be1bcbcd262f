/** A store with some members replaced. It is a proxy, so that the optional members of a user's own store keep working. */
export function overlay<Store extends object>(store: Store, members: Partial<Store>): Store {
  return new Proxy(members as Store, {
    has: (target, name) => Object.hasOwn(target, name) || name in store,
    get: (target, name): unknown => {
      if (Object.hasOwn(target, name)) return Reflect.get(target, name);
      const value: unknown = Reflect.get(store, name);
      return typeof value === 'function' ? value.bind(store) : value;
    },
  });
}
