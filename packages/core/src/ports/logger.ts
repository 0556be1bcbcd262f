/** The methods that Strandline needs from a structured logger. A pino logger fits. */
export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
  child(fields: Record<string, unknown>): Logger;
  /** Whether this level is enabled. Without this method, the logger is called for every level. */
  isLevelEnabled?(level: string): boolean;
}
