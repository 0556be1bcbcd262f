import { answerOf, durationText, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { purgeAge } from '../catalog/binlog.js';
import { ADVISED_RETENTION, adviceFor, changeSetting, keepBinlog, keepHours } from '../config/advice.js';
import type { MysqlFacts } from './facts.js';

/** Seconds. A pipeline that stops on Friday evening may not be noticed until Monday. */
const SHORT = 3 * 86_400;

export const RETENTION_CHECKS: readonly Check<MysqlFacts>[] = [
  {
    /** The binlog is kept for at least three days, and twice the pipeline's lag. On RDS and Aurora this is `binlog retention hours`. */
    check: 'mysql-binlog-age',
    why:
      'The server deletes old binlog files whether or not they were read. ' +
      'A pipeline that falls further behind stops with MYSQL_PURGED.',
    judge: ageVerdict,
  },
  {
    /** `max_binlog_total_size` (MariaDB 11.4 and newer) is not set. */
    check: 'mysql-binlog-size',
    why: 'With a size limit, a burst of writes can purge binlog files that have not been read.',
    // From 11.4 on, MariaDB can also purge by size.
    judge: ({ server, service }: MysqlFacts): Verdict | null => {
      const size = server.variables.get('max_binlog_total_size');
      if (size === undefined) return null;
      return size === '0'
        ? pass('no size limit')
        : warn(
            `max_binlog_total_size ${size} bytes`,
            changeSetting({ service, flavour: server.flavour }, 'max_binlog_total_size', '0'),
          );
    },
  },
  {
    /** A dry run of a start succeeds. A missing offset may be reported by `mysql-start`. */
    check: 'mysql-offset',
    why: 'A start checks that it can read every event after the offset, and stops otherwise. This is the same check.',
    judge: (facts: MysqlFacts): Verdict | null => (lacksStart(facts) ? null : facts.start.verdict),
  },
  {
    /** A pipeline without an offset has `firstStart` or `start`. One with an offset does not have `start: 'now'`. */
    check: 'mysql-start',
    why:
      'The server does not track binlog readers, so a lost offset looks like ' +
      'a first start. start and firstStart decide what happens then.',
    judge: startVerdict,
  },
];

function ageVerdict({ server, service, keptHours, lag }: MysqlFacts): Verdict {
  const isSetByService = keepHours(service, 0) !== null;
  const hours = isSetByService ? answerOf(keptHours) : null;
  const platform = { service, flavour: server.flavour };
  const unset = adviceFor(platform).purgesByDefault === true ? 0 : null;
  const kept = isSetByService ? (hours ?? 0) * 3_600 : (purgeAge(server.variables) ?? unset);
  const behind = lag === null ? '' : `; the pipeline is ${durationText(lag)} behind`;
  if (kept === null) return pass(`the binlog never expires, so monitor disk space${behind}`);
  // Aurora deletes lazily, but promises no minimum.
  const when = service === 'aurora' ? 'at any time, usually within a day' : 'as soon as it can';
  const found =
    kept === 0
      ? `${isSetByService ? "'binlog retention hours'" : 'binlog_expire_logs_seconds'} is not set: the service deletes its binlog ${when}${behind}`
      : `the binlog is kept for ${durationText(kept)}${behind}`;
  const advised = Math.max(ADVISED_RETENTION, Math.ceil((lag ?? 0) * 3));
  const remedy = keepBinlog(platform, advised);
  if (kept === 0 || (lag !== null && lag >= kept)) return fail(found, remedy);
  return kept < SHORT || (lag !== null && lag >= kept / 2) ? warn(found, remedy) : pass(found);
}

function lacksStart({ config, offset, start }: MysqlFacts): boolean {
  return offset === null && config.start === null && start.code === 'MYSQL_OFFSET_MISSING';
}

function startVerdict(facts: MysqlFacts): Verdict | null {
  if (lacksStart(facts)) return facts.start.verdict;
  const { start } = facts.config;
  const { offset } = facts;
  if (offset !== null) {
    return start === 'now'
      ? warn(
          "the pipeline has an offset, but start: 'now' is still set: " +
            'if the offset is lost, events committed before the next start are skipped',
          "Remove start: 'now' from the source, or replace it with firstStart: 'now'.",
        )
      : pass('the pipeline has an offset');
  }
  return start === null ? null : pass(`the first start begins with '${start}'`);
}
