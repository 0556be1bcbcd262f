/** Does the work at once, and reports its result or its error as a store does. */
export function done<T>(work: () => T): Promise<T> {
  return new Promise((resolve) => {
    resolve(work());
  });
}
