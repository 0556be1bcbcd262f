import type { MissingRow, Pipeline, RepairReport, VerifyReport } from '@strandline/pipeline';
import { confirm, mustBeConfirmable } from '../../command-kit/confirm.js';
import { CliError } from '../../errors.js';
import { describeError, isStrandlineError } from '../../output/print-error.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written, type Streams } from '../../output/streams.js';
import { adviceText, repairText, reportText, risksText, rowText } from './text.js';

const EXIT_CODES: Readonly<Record<VerifyReport['verdict'], ExitCode>> = {
  complete: exitCodes.stopped,
  missing: exitCodes.missing,
  unknown: exitCodes.unknown,
};
/** Milliseconds between two lines of progress. */
const PROGRESS_INTERVAL = 2_000;

export interface VerifyCommandOptions extends PipelineFlags {
  readonly repair?: true;
  readonly failover?: true;
  readonly accept?: true;
  readonly acceptChanged?: number;
  readonly acceptReformatted?: true;
  readonly acceptReused?: true;
  readonly acceptMoved?: true;
  readonly yes?: true;
}

/** Resolves with the exit code. */
export async function verify(
  pipeline: Pipeline,
  options: VerifyCommandOptions,
  streams: Streams,
  signal: AbortSignal,
): Promise<ExitCode> {
  const output = new VerifyOutput(pipeline.name, options.json === true, streams);
  try {
    if (options.repair === true) return await repair(pipeline, options, streams, output, signal);
    const { accept, acceptChanged, acceptReformatted } = options;
    const report = await pipeline.verify({
      onMissing: output.rows,
      accept,
      acceptChanged,
      acceptReformatted,
      acceptReused: options.acceptMoved ? 'moved' : options.acceptReused && 'new',
      signal,
    });
    await output.end(report, null);
    // The command has done all that was asked, and its output claims nothing about the rows.
    if (report.uncompared !== undefined) return exitCodes.stopped;
    const isRefused = report.verdict === 'complete' && (report.reformatted?.refused ?? 0) > 0;
    return isRefused ? exitCodes.unknown : EXIT_CODES[report.verdict];
  } catch (error) {
    await output.abandon();
    // A pipeline without a history has no comparison, and a start then checks its log.
    if (
      options.failover === true &&
      isStrandlineError(error) &&
      error.code === 'VERIFY_UNAVAILABLE' &&
      error.causeCode === undefined
    ) {
      streams.stderr.write(
        `The failover is declared, and the pipeline can start. ${describeError(error, { verbose: false })}`,
      );
      return exitCodes.unknown;
    }
    throw error === signal.reason
      ? new CliError('CLI_CANCELLED', 'Interrupted.', 'Run the same command again.')
      : error;
  }
}

async function repair(
  pipeline: Pipeline,
  { yes, accept, failover }: VerifyCommandOptions,
  streams: Streams,
  output: VerifyOutput,
  signal: AbortSignal,
): Promise<ExitCode> {
  if (failover === true) {
    mustBeConfirmable('Declaring a failover', yes, streams);
    await confirm(
      `This stops the pipeline ${pipeline.name} on any other server that uses its offset. If this database is a copy, that is production. Has this database replaced production's?`,
      yes,
      streams,
    );
  }
  let printedAt = performance.now();
  const result = await pipeline.repair({
    signal,
    accept,
    failover,
    onMissing: output.rows,
    review: async (report) => {
      await output.found(report);
      if (report.risks.length === 0) return;
      streams.stderr.write(risksText(report));
      mustBeConfirmable('The repair', yes, streams);
      await confirm(`Deliver the missing rows from ${report.table}?`, yes, streams);
    },
    onProgress: (done, total) => {
      if (performance.now() - printedAt < PROGRESS_INTERVAL) return;
      printedAt = performance.now();
      streams.stderr.write(`Repaired ${String(done)} of ${String(total)} rows.\n`);
    },
  });
  await output.end(result.found, result);
  if (result.state !== 'completed') return exitCodes.interrupted;
  return EXIT_CODES[result.verdict];
}

/** Writes the rows as they are found, also as JSON, because there can be millions. */
class VerifyOutput {
  readonly #pipeline: string;
  readonly #json: boolean;
  readonly #streams: Streams;
  #hasRows = false;
  #hasReport = false;

  constructor(pipeline: string, json: boolean, streams: Streams) {
    this.#pipeline = pipeline;
    this.#json = json;
    this.#streams = streams;
  }

  readonly rows = (rows: readonly MissingRow[]): Promise<void> => {
    const isFirst = !this.#hasRows;
    this.#hasRows = true;
    if (this.#json)
      return this.#write((isFirst ? '{"missingRows":[' : ',') + JSON.stringify(rows).slice(1, -1));
    return this.#write(rows.map(rowText).join(''));
  };

  async found(report: VerifyReport): Promise<void> {
    if (this.#json || this.#hasReport) return;
    this.#hasReport = true;
    await this.#write(reportText(this.#pipeline, report));
  }

  async end(report: VerifyReport, repaired: RepairReport | null): Promise<void> {
    await this.found(report);
    if (!this.#json) return this.#write(repaired === null ? adviceText(report) : repairText(repaired));
    const repair = repaired === null ? undefined : { ...repaired, found: undefined };
    const outcome = repaired && {
      verdict: repaired.verdict,
      doubts: repaired.doubts,
      remedy: repaired.remedy,
      commands: repaired.commands,
    };
    const fields = JSON.stringify({
      pipeline: this.#pipeline,
      ...report,
      ...outcome,
      missingRows: undefined,
      repair,
    });
    await this.#write(`${this.#hasRows ? '' : '{"missingRows":['}],${fields.slice(1)}\n`);
  }

  /** Keeps the JSON well-formed after an error. */
  async abandon(): Promise<void> {
    if (this.#json && this.#hasRows) await this.#write(`],"pipeline":${JSON.stringify(this.#pipeline)}}\n`);
  }

  /** A closed pipe, as after `head`, must neither stop a repair nor change the exit code. */
  #write(text: string): Promise<void> {
    return written(this.#streams.stdout, text);
  }
}
