import {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  databaseOf,
  gapWaysOf,
  joined,
  question,
  resetting,
  strandline,
  variableWith,
  type Finding,
  type Remedy,
  type StrandlineError,
} from '@strandline/core';
import { problemOf, type PipelineConfig } from '@strandline/delivery';

/*
 * A database that was restored from a dump has no roles, and often no grants. The error of the source or the SQL store
 * names only the first grant or table that is missing, so a user who follows its remedy meets the next error at the
 * next start. `setup` creates them all at once, so these functions put it first in the remedy.
 */

/** The codes of errors that a missing set-up explains. */
const NOT_SET_UP = /_(PRIVILEGE|PUBLICATION_MISSING|TABLE_MISSING)$|^LETTERS_(SCHEMA|REFUSED)$/;
/** The codes of the errors that a pipeline gets when its schema is dropped after it has run. */
const DROPPED = /_(PRIVILEGE|PUBLICATION_\w+|TABLE_MISSING)$/;

const RUN_SETUP = advise`run ${strandline('setup')}, ${AS_ADMINISTRATOR}.`;

const WITHOUT_ROLES = 'the database is new, or was moved, copied, restored or recreated';
const IF_NEW = advise`If the pipeline or ${WITHOUT_ROLES}, ${RUN_SETUP}`;

/**
 * Modifies the error in place, so that it keeps its class and code.
 *
 * @param hasRun false also if the SQL store could not be read
 */
export function adviseSetup(error: StrandlineError, config: PipelineConfig, hasRun: boolean): void {
  if (error.commands?.some(({ args }) => args[0] === 'setup') === true) return;
  // No set-up brings back the rows of a gap.
  if (gapWaysOf(error) !== undefined) return;
  const first = setupRemedy(error.code, config, hasRun);
  if (first === null) return;
  const both = joined([first, advise`Otherwise: ${error}`], '\n');
  Object.assign(error, both, { message: `${problemOf(error)} ${both.remedy}` });
}

/**
 * Makes `doctor` suggest `setup` for a missing publication before the first start. Creating the publication by hand
 * would leave the pipeline without a starting line.
 */
export function withSetupFirst(finding: Finding): Finding {
  const { check, result, remedy, commands = [] } = finding;
  if (check !== 'postgres-publication' || result !== 'fail' || remedy === null || commands.length > 0)
    return finding;
  // The advice is added as a SQL comment, so that the remedy can still be run as it is.
  return { ...finding, ...advise`-- ${IF_NEW} Otherwise:\n${remedy}` };
}

function setupRemedy(
  code: string,
  { name, source, environment }: PipelineConfig,
  hasRun: boolean,
): Remedy | null {
  // The implied SQL store has the source's login, and in a running pipeline either may be the first to be refused.
  const isStoreRefused = code === 'LETTERS_CONFIG' && environment?.isStoreImplied === true;
  // A server does not say whether the role is missing or its password is wrong.
  if (isStoreRefused || /^(PG|MYSQL)_AUTHENTICATION$/.test(code)) {
    const variable = variableWith((value) => value === databaseOf(source)?.settings().url);
    return question(
      "Has the role's password changed, or is this database not set up?",
      [
        'the password has changed',
        variable === null ? "correct the source's URL." : `set ${variable} to the URL with the new one.`,
      ],
      [WITHOUT_ROLES, RUN_SETUP],
    );
  }
  if (!hasRun && NOT_SET_UP.test(code)) return IF_NEW;
  if (!DROPPED.test(code)) return null;
  return question(
    'Is this still the database that the pipeline has run in?',
    ['it is, but was restored, or a migration has dropped grants or tables', RUN_SETUP],
    [COPY, resetting(name)],
  );
}
