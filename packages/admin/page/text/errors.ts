export function errorText(error: {
  readonly name: string;
  readonly code: string | null;
  readonly message: string;
}): string {
  return `${error.code ?? error.name}: ${error.message}`;
}

const BRIEF_LENGTH = 120;
const CAUSED_BY = '; caused by ';

/** The beginning of a stored error's message, and of its root cause, with which the first line ends. */
export function briefErrorText(error: Parameters<typeof errorText>[0]): string {
  const [line = ''] = error.message.split('\n', 1);
  const [own = '', ...causes] = line.split(CAUSED_BY).map((part) => part.slice(0, BRIEF_LENGTH));
  return errorText({ ...error, message: [own, ...causes.slice(-1)].join(CAUSED_BY) });
}
