import { stderrQueue } from '@strandline/delivery/stderr';
import pino from 'pino';
import { InvalidArgumentError } from 'commander';

/** From the most verbose to the least. */
const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

export type LogLevel = (typeof LEVELS)[number];

export const defaultLevel: LogLevel = 'info';

/** Parses --log-level or LOG_LEVEL. An empty value counts as unset. */
export function parseLevel(text: string): LogLevel {
  if (text === '') return defaultLevel;
  const level = LEVELS.find((known) => known === text.toLowerCase());
  if (level === undefined) throw new InvalidArgumentError(`Use one of ${LEVELS.join(', ')}.`);
  return level;
}

/** Whether errors are printed with stack traces at this level. */
export function isVerbose(level: LogLevel): boolean {
  return level === 'debug' || level === 'trace';
}

/** Sets LOG_LEVEL if it is unset. The config creates the pipelines' loggers, so only the environment can reach them. */
export function setDefaultLevel(level: LogLevel): void {
  const asked = process.env['LOG_LEVEL'] ?? '';
  if (asked === '') process.env['LOG_LEVEL'] = level;
}

/** Logs JSON lines to stderr. */
export function createLog(level: LogLevel): pino.Logger {
  return pino({ name: 'strandline', level }, stderrQueue());
}
