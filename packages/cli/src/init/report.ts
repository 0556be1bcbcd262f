import type { Choice, Step, Survey, TableFacts } from '@strandline/source-kit/setup';
import type { Component, ComponentFinding } from '../inspect/examine.js';
import { frameworkNotes } from './application.js';
import type { ConfigFile } from './config-file.js';
import { configText } from './config-text.js';
import { creationColumn } from './decide-prune.js';
import type { Decision } from './decide.js';
import type { Variable } from './env-text.js';
import { fieldLabel } from './guess/field.js';
import { isKeySure, outboxesAmong } from './guess/guess.js';
import { keyLabel } from './guess/key.js';
import { chooseOnGap, type GapChoice } from './guess/on-gap.js';
import type { Proposal } from './plan.js';
import { previewOf, type Preview } from './preview.js';
import { expectedTopology } from './relay.js';
import type { SchemaAdvice } from './schema-tools/advice.js';
import { tableText } from './table-text.js';
import type { Written } from './write-files.js';

/** The findings, decisions and actions of `init`. `--json` prints this object. It never contains a password. */
export interface InitReport {
  readonly server: {
    readonly flavour: Survey['flavour'];
    readonly version: string;
    readonly target: string;
    readonly user: string;
    readonly tables: number;
  };
  readonly notes: readonly string[];
  readonly pipeline: string;
  readonly outbox: {
    readonly table: string;
    /** For several tables: their names and patterns, and how many tables match. `table` is the one that was sampled. */
    readonly several: { readonly patterns: readonly string[]; readonly matches: number } | null;
    readonly framework: string | null;
    /** Null for a table that is still to be created. */
    readonly score: number | null;
    readonly rows: number | null;
    /** Rows written since the server's statistics began; null where it does not count them. */
    readonly writes: TableFacts['writes'];
    readonly id: string;
    readonly key: readonly string[];
    readonly keyIsSure: boolean;
    readonly keyWhy: string;
    readonly alternatives: readonly { readonly columns: readonly string[]; readonly why: string }[];
    readonly type: string | null;
    readonly payload: string | null;
    readonly headers: string | null;
    readonly unneeded: readonly string[];
  };
  /** Null for a table that is still to be created. */
  readonly preview: Preview | null;
  readonly others: readonly { readonly table: string; readonly score: number }[];
  readonly history: { readonly payloads: boolean };
  /** Null unless the config deletes outbox rows. */
  readonly prune: NonNullable<Choice['prune']> | null;
  readonly onGap: Pick<GapChoice, 'action' | 'explanation'>;
  readonly config: { readonly file: string; readonly result: Written | 'dry run'; readonly text: string };
  readonly steps: readonly ReportedStep[];
  /** What to add to the application's project and database, so that it can write to the outbox and its schema tool keeps our tables. */
  readonly application: readonly SchemaAdvice[];
  readonly envFile: { readonly file: string; readonly result: Written } | null;
  /** The variables that the user still has to set, with placeholders for secrets. */
  readonly variables: readonly Variable[];
  /** Null unless the statements were to be run, and none was refused. */
  readonly checks: Checks | null;
  /** The checks have run, none has failed, and no required step remains. */
  readonly complete: boolean;
  readonly next: readonly string[];
}

/** The checks of `doctor`, made as the pipeline's role. */
export interface Checks {
  readonly role: string;
  /** Why they could not be made; null if they were. */
  readonly skipped: string | null;
  readonly findings: readonly ComponentFinding[];
}

/** The outcome of `--apply`. */
export interface Applied {
  readonly steps: readonly ReportedStep[];
  readonly checks: Checks | null;
  /** Sentences that say where the first start will begin. */
  readonly starts: readonly string[];
  /** Why the set-up has stopped. It is thrown once the steps that have run are reported. */
  readonly error?: Error;
}

export interface ReportedStep extends Step {
  readonly done: boolean;
}

/** Whether the pipeline needs a step that has not been run. */
export function isOutstanding({ done, optional }: ReportedStep): boolean {
  return !done && optional !== true;
}

export function failuresOf(checks: Checks | null): readonly ComponentFinding[] {
  return checks?.findings.filter(({ result }) => result === 'fail') ?? [];
}

/** A set-up does not cover these, and they are often started later. */
const EXTERNAL: readonly Component[] = ['offsets', 'handler'];

/** The pipeline runs although this fails, and the optional step on retention corrects it. */
const RETENTION_CHECK = 'mysql-binlog-age';

/** The database fits the config although this fails. Only an operator can say which environment it is. */
export const FIRST_START_CHECK = 'pipeline-first-start';

/** Likewise, for what a start finds only when it reads the whole outbox. */
export const REHEARSAL_CHECK = 'setup-start';

/** Whether the failure of this check means that the set-up is not finished. */
export function isOfDatabase({ place, check }: ComponentFinding): boolean {
  return !EXTERNAL.includes(place) && ![RETENTION_CHECK, FIRST_START_CHECK, REHEARSAL_CHECK].includes(check);
}

/** The checks that try a capability. */
const ATTEMPT =
  /^(postgres|mysql)-(offset|stream|start-record|snapshot|lock-tables|select|hidden-tables|replay|verify|order)$/;

/** Whether every check has run and none has failed. An attempt that timed out is only a warning, but proves nothing. */
export function isProved(checks: Checks | null): boolean {
  if (checks?.skipped !== null || failuresOf(checks).length > 0) return false;
  return !checks.findings.some(isUnproved);
}

export function isUnproved({ check, found }: ComponentFinding): boolean {
  return ATTEMPT.test(check) && found.startsWith('could not be checked');
}

/**
 * The report before any statement is planned.
 *
 * @param variable from which the config takes the role's URL
 * @param hasStart the user has chosen the start, even if it is `now`
 */
export function reportOf(
  { admin, survey, decision, store }: Proposal,
  { name, isYaml }: ConfigFile,
  variable: string,
  hasStart: boolean,
): InitReport {
  const { choice, offsets, webhook, relay, key, candidate, tables } = decision;
  const { flavour, version, user, tableCount, database } = survey;
  const isOther = (table: TableFacts): boolean => tableText(table) !== tableText(choice.table);
  const onGap = chooseOnGap(choice, candidate === null ? [] : [candidate.table, ...tables.filter(isOther)]);
  const { deletesRows } = onGap;
  const topology = relay && expectedTopology(relay);
  const text = configText({
    ...{ flavour, choice, offsets, variable, database, hasStart, isYaml, relay, key, deletesRows, onGap },
    isStoreShared: store.schema === null,
    // Beside a YAML config that is kept, no handler need be chosen, and the text is only an example.
    webhook: webhook !== null || isYaml,
    createdAt: creationColumn(tables),
  });
  return {
    server: { flavour, version, target: admin.target, user, tables: tableCount },
    notes: [...survey.notes, ...store.notes, ...(topology === null ? [] : [topology]), ...frameworkNotes()],
    pipeline: choice.name,
    outbox: outboxReport(decision),
    preview: candidate === null ? null : previewOf(candidate.table, choice.mapping),
    others: outboxesAmong(survey.tables)
      .filter(({ table }) => !tables.includes(table))
      .map(({ table, score }) => ({ table: tableText(table), score })),
    history: { payloads: deletesRows },
    prune: choice.prune ?? null,
    onGap: { action: onGap.action, explanation: onGap.explanation },
    config: { file: name, result: 'dry run', text },
    steps: [],
    application: [],
    envFile: null,
    variables: [],
    checks: null,
    complete: false,
    next: [],
  };
}

function outboxReport(decision: Decision): InitReport['outbox'] {
  const { choice, candidate, key } = decision;
  const { id, type, payload, headers } = choice.mapping;
  return {
    table: tableText(choice.table),
    several:
      choice.several === undefined
        ? null
        : { patterns: choice.several.patterns, matches: choice.several.matches.length },
    framework: candidate?.framework ?? null,
    score: candidate?.score ?? null,
    rows: candidate?.table.rows ?? null,
    writes: candidate?.table.writes ?? null,
    id: fieldLabel(id),
    key: choice.mapping.key.map(fieldLabel),
    keyIsSure:
      candidate !== null &&
      isKeySure(candidate) &&
      keyLabel(candidate.key?.columns ?? []) === keyLabel(choice.mapping.key),
    keyWhy: key.why,
    alternatives: key.alternatives.map(({ columns, why }) => ({ columns: columns.map(fieldLabel), why })),
    type: type && fieldLabel(type),
    payload: payload && fieldLabel(payload),
    headers: headers && fieldLabel(headers),
    unneeded: candidate?.unneeded ?? [],
  };
}
