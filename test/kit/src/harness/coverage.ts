/** `npm run coverage`: vitest measures the sources that tests import, and coverage-preload.ts the build in other processes. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
// @ts-expect-error -- the package has no types
import { mergeProcessCovs } from '@bcoe/v8-coverage';
import { convert } from 'ast-v8-to-istanbul';
import libCoverage, { type CoverageMap, type CoverageMapData, type Range } from 'istanbul-lib-coverage';
import libReport from 'istanbul-lib-report';
import reports from 'istanbul-reports';
import { parseSync } from 'vite';
import { coverageVariable, ROOT } from '../programs.js';
import type { Step } from './step.js';

const FOLDER = path.join(ROOT, '.cache', 'coverage');
const IMPORTED = path.join(FOLDER, 'vitest');
const SPAWNED = path.join(FOLDER, 'processes');
const PACKAGES = path.join(ROOT, 'packages');
/** The number of records that are in memory at once. */
const BATCH = 100;

/** Removes the previous measurement, and makes these runs of vitest and the processes below them record a new one. */
export function measure(steps: readonly Step[]): Step[] {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(SPAWNED, { recursive: true });
  const preload = JSON.stringify(path.join(import.meta.dirname, 'coverage-preload.js'));
  process.env[coverageVariable] = SPAWNED;
  // With --import, Strandline would take it for a TypeScript loader and load configs differently.
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --require=${preload}`;
  return steps.map((step, index) => ({
    ...step,
    command: [
      ...step.command,
      '--coverage.enabled',
      '--coverage.include=packages/*/src/**/*.ts',
      '--coverage.reporter=json',
      '--coverage.reportOnFailure',
      `--coverage.reportsDirectory=${path.join(IMPORTED, String(index))}`,
    ],
  }));
}

/** Writes the detailed report, and returns the lines of a table of the packages. The build must be the one that ran. */
export async function report(): Promise<string[]> {
  const coverageMap = libCoverage.createCoverageMap();
  for (const run of readdirSync(IMPORTED)) {
    const file = path.join(IMPORTED, run, 'coverage-final.json');
    coverageMap.merge(readJson(file) as CoverageMapData);
  }
  coverageMap.filter((file) => file.startsWith(PACKAGES));
  for (const script of spawnedScripts()) addCounts(coverageMap, await toSources(script));

  const dir = path.join(FOLDER, 'report');
  const context = libReport.createContext({ dir, coverageMap });
  for (const format of ['html', 'json'] as const) reports.create(format).execute(context);
  return [...table(coverageMap), `Each line is in ${path.relative(ROOT, path.join(dir, 'index.html'))}`];
}

function spawnedScripts(): Profiler.ScriptCoverage[] {
  const files = readdirSync(SPAWNED).filter((file) => file.endsWith('.json'));
  let merged: Profiler.TakePreciseCoverageReturnType = { result: [] };
  while (files.length > 0) {
    const batch = files.splice(0, BATCH).map((file) => readJson(path.join(SPAWNED, file)) as typeof merged);
    // oxlint-disable-next-line typescript/no-unsafe-call -- the package has no types
    merged = mergeProcessCovs([merged, ...batch]) as typeof merged;
  }
  // A chunk that only exports what it imports has no map.
  return merged.result.filter(({ url }) => existsSync(`${fileURLToPath(url)}.map`));
}

async function toSources(coverage: Profiler.ScriptCoverage): Promise<CoverageMapData> {
  const file = fileURLToPath(coverage.url);
  const code = readFileSync(file, 'utf8');
  const sourceMap = readJson(`${file}.map`) as NonNullable<Parameters<typeof convert>[0]['sourceMap']>;
  const ast = parseSync(file, code, { preserveParens: false }).program;
  return convert({ code, sourceMap, coverage, ast });
}

/**
 * vitest, tsc and the bundler disagree on where a statement ends, so istanbul's own merge would count many twice. vitest's
 * lists, which also have the files that nothing loads, therefore decide what there is to cover.
 */
function addCounts(total: CoverageMap, more: CoverageMapData): void {
  for (const [file, from] of Object.entries(more)) {
    if (!(file in total.data)) continue;
    const to = total.fileCoverageFor(file);
    for (const [own, other] of pairs(to.statementMap, from.statementMap, (range) => range))
      to.s[own] = (to.s[own] ?? 0) + (from.s[other] ?? 0);
    for (const [own, other] of pairs(to.fnMap, from.fnMap, ({ loc }) => loc))
      to.f[own] = (to.f[own] ?? 0) + (from.f[other] ?? 0);
    for (const [own, other] of pairs(to.branchMap, from.branchMap, ({ loc }) => loc))
      to.b[own] = (to.b[own] ?? []).map((count, arm) => count + Math.max(0, from.b[other]?.[arm] ?? 0));
  }
}

/** The ids that name the same item in two lists: the nth of a line, if both lists have equally many on that line. */
function pairs<Item>(
  own: Record<string, Item>,
  other: Record<string, Item>,
  rangeOf: (item: Item) => Range,
): (readonly [string, string])[] {
  const byLine = (items: Record<string, Item>): Map<number, string[]> => {
    const lines = new Map<number, string[]>();
    for (const [id, item] of Object.entries(items)) {
      const { line } = rangeOf(item).start;
      lines.set(line, [...(lines.get(line) ?? []), id]);
    }
    return lines;
  };
  const others = byLine(other);
  return [...byLine(own)].flatMap(([line, ids]) => {
    const matching = others.get(line);
    return matching?.length === ids.length ? ids.map((id, nth) => [id, matching[nth] ?? ''] as const) : [];
  });
}

function table(coverageMap: CoverageMap): string[] {
  const kinds = ['lines', 'branches', 'functions'] as const;
  const row = (name: string, cells: readonly string[]): string =>
    name.padEnd(12) + cells.map((cell) => cell.padStart(22)).join('');
  const rowOf = (name: string, folder: string): string => {
    const sum = libCoverage.createCoverageSummary();
    for (const file of coverageMap.files())
      if (file.startsWith(folder + path.sep)) sum.merge(coverageMap.fileCoverageFor(file).toSummary());
    const totals = kinds.map((kind) => sum[kind]);
    return row(
      name,
      totals.map(({ covered, total, pct }) => `${String(covered)}/${String(total)} ${pct.toFixed(1)}%`),
    );
  };
  const packages = readdirSync(PACKAGES).map((name) => rowOf(name, path.join(PACKAGES, name)));
  return [row('package', kinds), ...packages, rowOf('all', PACKAGES)];
}

function readJson(file: string): unknown {
  return JSON.parse(readFileSync(file, 'utf8'));
}
