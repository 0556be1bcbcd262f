import type { Command } from 'commander';

/** What every command on one pipeline takes. */
export interface PipelineOptions {
  readonly config?: string;
  readonly pipeline?: string;
  readonly json?: true;
  readonly verbose?: true;
}

export function withPipeline(command: Command): Command {
  return command
    .option('-c, --config <file>', 'the config file (default: as for strandline run)')
    .option('-p, --pipeline <name>', 'the pipeline to use, if the config defines several')
    .option('--verbose', 'print stack traces with errors');
}

export function withJson(command: Command): Command {
  return command.option('--json', 'print JSON');
}

export function withYes(command: Command): Command {
  return command.option('-y, --yes', 'do not ask for confirmation');
}
