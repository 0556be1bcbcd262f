import type { ProblemResponse } from '@strandline/admin';

/** An error response of the API, or a failure to reach it. */
export class Problem extends Error {
  readonly code: string;
  readonly remedy: string;
  readonly commands: ProblemResponse['commands'];
  readonly status: number;

  constructor({ code, problem, remedy, commands }: ProblemResponse, status: number) {
    super(problem);
    this.name = 'Problem';
    this.code = code;
    this.remedy = remedy;
    this.commands = commands;
    this.status = status;
  }
}

export function problemFrom(error: unknown): Problem {
  if (error instanceof Problem) return error;
  return new Problem(
    {
      code: 'CONSOLE_OUT_OF_REACH',
      problem: 'Cannot reach the Strandline process.',
      remedy: 'Check that it is running and that this machine can connect to its admin port.',
    },
    0,
  );
}

/** Converts an error response to a `Problem`. The body may be anything, because it may come from a proxy. */
export function problemOf(status: number, body: unknown): Problem {
  const { code, problem, remedy } = (body ?? {}) as Partial<Record<keyof ProblemResponse, unknown>>;
  if (typeof code === 'string' && typeof problem === 'string' && typeof remedy === 'string')
    return new Problem(body as ProblemResponse, status);
  return new Problem(
    {
      code: 'CONSOLE_ANSWER',
      problem: `Received HTTP ${String(status)} with a body that is not from Strandline.`,
      remedy: 'Check any proxy between this browser and the process.',
    },
    status,
  );
}
