/**
 * `env()` returns a plain string, which cannot carry the file that it came from. This map connects the two, so that a
 * connection given that string can read the file again. It has one entry per distinct value that `env()` read from a file.
 */
const origins = new Map<string, () => string>();

/** Records how to read the current version of a secret. For equal values the latest call applies. */
export function registerReloadable(value: string, read: () => string): void {
  if (value !== '') origins.set(value, read);
}

/** Whether the value was read from a file. */
export function isReloadable(value: unknown): boolean {
  return typeof value === 'string' && origins.has(value);
}

/**
 * Returns a function that gives the current version of `value`, or `value` itself if it did not come from a file. Call this
 * while parsing options. A file that is being replaced can be missing or empty; the last version read is used meanwhile.
 */
export function reloadable<T>(value: T): () => T | string {
  const read = typeof value === 'string' ? origins.get(value) : undefined;
  let latest: T | string = value;
  return () => {
    try {
      const current = read?.() ?? '';
      if (current !== '') latest = current;
      return latest;
    } catch {
      return latest;
    }
  };
}

const CREDENTIALS = ['user', 'username', 'password', 'token', 'sentinelUsername', 'sentinelPassword'];
const CERTIFICATES = ['ca', 'cert', 'key', 'passphrase'];

/** Returns a function that copies driver or TLS options with the current version of each credential and certificate. */
export function reloadableOptions<T extends object>(options: T): () => T {
  const given = options as Readonly<Record<string, unknown>>;
  const readers = [...CREDENTIALS, ...CERTIFICATES]
    .filter((name) => given[name] !== undefined)
    // A user name that happens to equal the password must not follow the password's file.
    .filter((name) => !name.startsWith('user') || given[name] !== given['password'])
    .map((name) => [name, reloadable(given[name])] as const);
  return () => ({ ...options, ...Object.fromEntries(readers.map(([name, read]) => [name, read()])) });
}
