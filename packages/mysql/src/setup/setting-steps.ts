import { instruction, optional, statement, type Choice, type Step } from '@strandline/source-kit/setup';
import { purgeAge } from '../catalog/binlog.js';
import {
  binlogSettings,
  hasBinlog,
  isAtLeast,
  type BinlogSetting,
  type SettingState,
} from '../catalog/server.js';
import {
  ADVISED_RETENTION,
  adviceFor,
  changeSetting,
  GTID_STATEMENTS,
  keepBinlog,
  keepHours,
  WAIVE_METADATA,
} from '../config/advice.js';
import { needsSetting } from '../config/requirements.js';
import type { SetupServer } from './needs.js';

export function settingSteps(server: SetupServer, { demands = {} }: Choice): Step[] {
  const settings = binlogSettings(server.variables).filter(({ name }) => needsSetting(name, demands));
  if (!hasBinlog(server.variables)) return binlogSteps(server, settings);
  return [...formatSteps(server, settings), ...retentionSteps(server), ...gtidSteps(server)];
}

const REASONS: Readonly<Record<BinlogSetting, string>> = {
  binlog_format: 'A statement-based binlog does not contain the inserted rows.',
  binlog_row_image: 'A partial row image omits columns.',
  binlog_row_metadata: 'With column names in the binlog, schema changes are safe.',
};

/** Lines for the server's option file. */
function optionFile(settings: readonly SettingState[], ...first: readonly string[]): string {
  return ['[mysqld]', ...first, ...settings.map(({ name, required }) => `${name} = ${required}`)].join('\n');
}

function binlogSteps(server: SetupServer, settings: readonly SettingState[]): Step[] {
  const { binlog, operator } = adviceFor(server);
  if (server.service !== null)
    return [
      instruction(binlog, 'The binlog is off.', operator),
      ...formatSteps(server, settings),
      ...retentionSteps(server),
    ];
  return [
    statement(
      optionFile(settings, 'log_bin = binlog', 'server_id = 1'),
      'The binlog is off. Use a server_id that no other server in the replication topology has.',
      'the configuration of the server, and a restart',
    ),
  ];
}

/** On a known service, a variable that is set with SQL is lost when the service replaces the server. */
function maySet({ service, flavour, version, grants }: SetupServer): boolean {
  if (service !== null) return false;
  if (flavour === 'mysql') return grants.has('SYSTEM_VARIABLES_ADMIN') || grants.has('SUPER');
  // From MariaDB 11, SUPER no longer includes the privileges that were split from it.
  return grants.has('BINLOG ADMIN') || (grants.has('SUPER') && !isAtLeast(version, 11, 0));
}

function formatSteps(server: SetupServer, settings: readonly SettingState[]): Step[] {
  const { flavour, service } = server;
  const wrong = settings.filter(({ isWrong }) => isWrong);
  const steps = wrong.map(({ name, required, current = '?' }) => {
    const why = `${REASONS[name]} It is ${current}. Open sessions keep the old value.`;
    if (maySet(server))
      return statement(`set ${flavour === 'mysql' ? 'persist' : 'global'} ${name} = '${required}';`, why);
    const text =
      service === null
        ? `Set ${name} = ${required} in the server's configuration.`
        : changeSetting(server, name, required);
    const offersWaiver = name === 'binlog_row_metadata' && !text.includes(WAIVE_METADATA);
    const waiver = offersWaiver ? ` If it cannot be changed, ${WAIVE_METADATA}.` : '';
    return instruction(text, why + waiver, adviceFor(server).operator);
  });
  if (flavour === 'mysql' || wrong.length === 0 || !maySet(server)) return steps;
  const why = 'Keeps the settings after a restart.';
  return [...steps, optional(statement(optionFile(wrong), why, 'the configuration of the server'))];
}

/** Some services keep no binlog by default. Keeping one costs storage, so `--apply` leaves that to the operator. */
function retentionSteps(server: SetupServer): Step[] {
  const { service, variables, keptHours, user } = server;
  const { purgesByDefault = false, operator } = adviceFor(server);
  const why =
    'By default the service deletes the binlog early, and a pipeline that was stopped misses events. This keeps it for 7 days.';
  const call = keepHours(service, ADVISED_RETENTION);
  if (call === null)
    return purgesByDefault && purgeAge(variables) === null
      ? [optional(instruction(keepBinlog(server, ADVISED_RETENTION), why, operator))]
      : [];
  if (typeof keptHours === 'number') return [];
  const mayCall = server.grants.has('EXECUTE', { schema: 'mysql', name: '*' });
  const by = `${mayCall ? `the user '${user}'` : 'the master user'}, and storage for the binlog`;
  return [optional(statement(call, why, by, mayCall ? user : null))];
}

/** Optional but recommended, because a file position is not valid on another server. */
function gtidSteps(server: SetupServer): Step[] {
  const { gtids, service, user } = server;
  if (gtids) return [];
  const why = 'Optional: without GTIDs, a saved position is valid on this server only.';
  const advice = adviceFor(server);
  if (maySet(server)) {
    const by = `the user '${user}', and the same steps on every replica; read the MySQL manual on enabling GTIDs online first`;
    return [optional(statement(GTID_STATEMENTS.join('\n'), why, by, user))];
  }
  const text =
    service === null
      ? "Set enforce_gtid_consistency and gtid_mode to ON in the server's configuration, and restart the server."
      : advice.gtids;
  return [optional(instruction(text, why, advice.operator))];
}
