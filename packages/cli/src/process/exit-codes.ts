/**
 * The exit codes of `strandline`. A signal while there is nothing to drain, or a second one during shutdown, exits with 128 + the
 * signal's number (130 for SIGINT, 143 for SIGTERM), as shells report it.
 */
export const exitCodes = Object.freeze({
  /** The command succeeded. For `run`, all handlers have finished and the offsets are saved. */
  stopped: 0,
  /** A pipeline could not start, or had to stop. A restart may help, once the cause is gone. */
  fault: 1,
  /** The arguments or the config are invalid, so a restart does not help. Shells and getopt use 2 for this as well. */
  usage: 2,
  /** A replay or repair was interrupted and saved its progress. The same command resumes it. */
  interrupted: 3,
  /** `verify` found rows that were never delivered. */
  missing: 4,
  /** The command ran, but cannot tell whether its result is complete. */
  unknown: 5,
});

/** Commands return this type, so a code that is missing from the table above does not compile. */
export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

export const exitCodesHelp = `
Exit codes:
  0    success
  1    the command failed, or found a problem
  2    invalid arguments or config
  3    a replay, rebuild or repair was interrupted; run it again to resume
  4    verify found rows that were never delivered
  5    the result is incomplete, or the command cannot tell
  130  ended by Ctrl-C with nothing to drain, or by a second one during shutdown (143 for SIGTERM)
`;
