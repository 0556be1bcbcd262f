export function errorText(error: {
  readonly name: string;
  readonly code: string | null;
  readonly message: string;
}): string {
  return `${error.code ?? error.name}: ${error.message}`;
}

const BRIEF_LENGTH = 120;
const CAUSED_BY = '; caused by ';

/** The beginning of a stored error's message, and of its root cause. */
export function briefErrorText(
  error: Parameters<typeof errorText>[0] & { readonly causes?: string | undefined },
): string {
  const [line = ''] = error.message.split('\n', 1);
  const parts = [line, ...(error.causes?.split(CAUSED_BY).slice(-1) ?? [])];
  return errorText({ ...error, message: parts.map((part) => part.slice(0, BRIEF_LENGTH)).join(CAUSED_BY) });
}
