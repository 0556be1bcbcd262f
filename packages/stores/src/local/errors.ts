import { OffsetsError } from '../offsets-error.js';

export function closedError(store: string): OffsetsError {
  return new OffsetsError(
    'OFFSETS_CLOSED',
    `The offset store ${store} is closed.`,
    'Create a new store. A closed store cannot be reopened.',
  );
}

/** Converts a file system error to an `OffsetsError`. */
export function fileError(cause: unknown, path: string): OffsetsError {
  if (cause instanceof OffsetsError) return cause;
  const code = (cause as NodeJS.ErrnoException | undefined)?.code ?? String(cause);
  const details = { cause };
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
    case 'EFBIG':
      return new OffsetsError(
        'OFFSETS_UNAVAILABLE',
        `No space left to save the offset in ${path} (${code}).`,
        'Free disk space. The previous offset is intact, and a running pipeline retries automatically.',
        details,
      );
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new OffsetsError(
        'OFFSETS_UNAVAILABLE',
        `No permission to store offsets in ${path} (${code}).`,
        'Give the user of this process read and write access, or choose another `directory`.',
        details,
      );
    case 'ENOTDIR':
    case 'EEXIST':
    case 'ENAMETOOLONG':
      return new OffsetsError(
        'OFFSETS_CONFIG',
        `Cannot store offsets in ${path}: it is not a directory (${code}).`,
        'Choose another `directory` for the offsets.',
        details,
      );
    default:
      return new OffsetsError(
        'OFFSETS_UNAVAILABLE',
        `Cannot read or write offsets in ${path} (${code}).`,
        'Check the disk and the system log. The previous offset is intact, and a running pipeline retries automatically.',
        details,
      );
  }
}
