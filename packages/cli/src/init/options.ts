import type { Start } from '@strandline/source-kit/setup';
import { Option, type Command } from 'commander';

export { ROLE_VARIABLE } from '../config/dotenv.js';

export interface InitOptions {
  readonly url?: string;
  readonly table?: readonly string[];
  readonly createTable?: true;
  readonly id?: string;
  readonly key?: readonly string[];
  readonly type?: string;
  readonly payload?: string;
  readonly headers?: string;
  readonly name?: string;
  readonly redis?: string;
  readonly offsetsDirectory?: string;
  readonly webhook?: string;
  readonly sqs?: string;
  readonly sns?: string;
  readonly pubsub?: string;
  readonly rabbitmq?: string;
  readonly exchange?: string;
  readonly queue?: string;
  readonly nats?: string;
  readonly subject?: string;
  readonly prune?: string | true;
  readonly start: Start;
  /** `--start` was given. Otherwise `start` is `now`, and the config leaves the start to each environment's set-up. */
  readonly hasStart?: boolean;
  readonly snapshotWhere?: string;
  readonly snapshotOrder?: readonly string[];
  readonly neverUpdated?: readonly string[];
  readonly role: string;
  readonly out?: string;
  /** A YAML config is to be written, so the handler cannot be the user's own code. It is not a flag. */
  readonly needsDestination?: boolean;
  readonly force?: true;
  readonly variables?: string;
  readonly apply?: true;
  readonly dryRun?: true;
  readonly json?: true;
  readonly verbose?: true;
}

/** As they are parsed. Every `--id` is kept, so that an id of several columns can be refused. */
export type InitFlags = Omit<InitOptions, 'id'> & { readonly id?: readonly string[] };

/** The default file for a generated password. It is not `.env`, which holds the application's own database user. */
export const DEFAULT_ENV_FILE = '.env.strandline';
export const DEFAULT_CONFIG_FILE = 'strandline.config.ts';
export const DEFAULT_ROLE = 'strandline';
/** As long as the generated config keeps its history, whose replays need the rows. */
export const DEFAULT_KEEP = '7d';
export const DEFAULT_OFFSETS = './offsets';

const HANDLER_FLAGS = ['webhook', 'sqs', 'sns', 'rabbitmq', 'nats', 'pubsub'];

/** A flag that chooses the handler, and so excludes the others. */
function handler(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.conflicts(HANDLER_FLAGS.filter((name) => name !== option.name()));
}

export function withInitOptions(command: Command): Command {
  const several = (value: string, before: readonly string[] = []): readonly string[] => [...before, value];
  return command
    .option(
      '--url <url>',
      'database URL of a user that can inspect and set up the server; other users can see a command line, so prefer the variable (default: DATABASE_URL or DATABASE_URL_FILE, also from .env)',
    )
    .addOption(
      new Option(
        '--table <name>',
        "outbox table, or a pattern such as 'tenant_*.outbox'; repeat it for several tables with the same columns (default: detected)",
      )
        .argParser(several)
        .conflicts('createTable'),
    )
    .option('--create-table', 'create the table strandline_outbox instead of using an existing one')
    .option('--id <field>', 'unique id of an event: one field, which no two rows share', several)
    .option(
      '--key <field>',
      'events with the same key are handled in order; repeat it for a composite key',
      several,
    )
    .option('--type <field>', 'event type')
    .option('--payload <field>', 'event payload')
    .option('--headers <field>', 'JSON object with the headers')
    .option('--name <pipeline>', 'pipeline name (default: from the database and table names)')
    .addOption(new Option('--redis <url>', 'save offsets in Redis').conflicts('offsetsDirectory'))
    .option('--offsets-directory <dir>', `save offsets in files (default: ${DEFAULT_OFFSETS})`)
    .option('--webhook <url>', 'deliver to this URL (default: a handler to fill in)')
    .addOption(handler('--sqs <queue-url>', 'relay to this SQS FIFO queue'))
    .addOption(handler('--sns <topic-arn>', 'relay to this SNS FIFO topic'))
    .addOption(handler('--rabbitmq <url>', 'relay to RabbitMQ at this amqp:// URL'))
    .option('--exchange <name>', 'RabbitMQ exchange (default: the pipeline name)')
    .addOption(new Option('--queue <name>', 'RabbitMQ queue, instead of an exchange').conflicts('exchange'))
    .addOption(handler('--nats <url>', 'relay to NATS JetStream at this nats:// URL'))
    .option('--subject <template>', "NATS subject (default: '<pipeline>.${partition}')")
    .addOption(
      handler('--pubsub <topic>', 'relay to this Google Pub/Sub topic, projects/<project>/topics/<name>'),
    )
    .option(
      '--prune [age]',
      `delete delivered outbox rows of this age, or ${DEFAULT_KEEP}, and add the grant and index for that (default: ask, or keep all rows)`,
    )
    .addOption(
      new Option(
        '--start <where>',
        'where the first start begins; earliest is for MySQL and MariaDB. Without this flag, an outbox that is empty at the set-up is delivered whole',
      )
        .choices(['now', 'snapshot', 'earliest'])
        .default('now'),
    )
    .addOption(
      new Option(
        '--snapshot-where <condition>',
        "start with a snapshot of the rows that match, such as 'processed_at is null'",
      ).implies({ start: 'snapshot' }),
    )
    .option(
      '--snapshot-order <column>',
      "the order of a key's rows in a snapshot or repair; repeat it for several columns (default: a counter or version)",
      several,
    )
    .option('--never-updated <column>', 'confirm that nothing updates this partitioning column', several)
    .option(
      '--role <name>',
      'database user that the pipeline connects as; it may exist already',
      DEFAULT_ROLE,
    )
    .option(
      '--out <file>',
      `config file to write: TypeScript, JavaScript, or strandline.yaml for a webhook or relay (default: the config that run would use, or ${DEFAULT_CONFIG_FILE})`,
    )
    .option('--force', 'overwrite an existing config, and update the URLs in the env file')
    .option(
      '--variables <file>',
      `env file for the secrets, mode 0600 (default: ${DEFAULT_ENV_FILE} if a password is generated)`,
    )
    .option(
      '--apply',
      'run the setup statements that this user may run, then check the result as the role; never restarts the server',
    )
    .addOption(new Option('--dry-run', 'write no files and run no statements').conflicts('apply'))
    .option('--json', 'print JSON and ask no questions')
    .option('--verbose', 'print stack traces with errors');
}
