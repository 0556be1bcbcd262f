/** Promise.withResolvers is not in Node 20. */
export interface PromiseWithResolvers {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

export function withResolvers(): PromiseWithResolvers {
  let resolve: () => void = () => undefined;
  let reject: (reason: unknown) => void = () => undefined;
  const promise = new Promise<void>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { promise, resolve, reject };
}

/** Settles as the first of the promises does, or resolves when the signal aborts. It leaves no listener on the signal. */
export async function raceWithAbort(
  signal: AbortSignal,
  ...promises: readonly Promise<void>[]
): Promise<void> {
  const { promise: aborted, resolve } = withResolvers();
  signal.addEventListener('abort', resolve);
  if (signal.aborted) resolve();
  try {
    await Promise.race([...promises, aborted]);
  } finally {
    signal.removeEventListener('abort', resolve);
  }
}
