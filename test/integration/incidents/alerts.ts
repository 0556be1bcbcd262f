import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promtool } from '@strandline/servers';
import { STEP, type Timeline } from './timeline.js';

const RULES = path.resolve(import.meta.dirname, '../../../infra/prometheus/alerts.yaml');

/** One notification: an alert from the step at which it begins to fire to the last one at which it does. */
export interface Firing {
  readonly labels: Readonly<Record<string, string>>;
  readonly from: number;
  to: number;
}

/**
 * Runs the shipped rules over a timeline. promtool prints a result only if it is unexpected, so this expects no alert at any step.
 *
 * @param file where to write its input
 */
export async function firingsOf({ steps }: Timeline, file: string): Promise<Firing[]> {
  const rules = readFileSync(RULES, 'utf8');
  const names = new Set(steps.flatMap((values) => [...values.keys()]));
  const test = {
    interval: `${String(STEP)}s`,
    input_series: [...names]
      .filter((series) => rules.includes(series.slice(0, series.indexOf('{'))))
      .map((series) => ({
        series,
        values: steps.map((values) => values.get(series)?.toFixed(3) ?? 'stale').join(' '),
      })),
    promql_expr_test: steps.map((_, step) => ({
      expr: `ALERTS{alertstate="firing"} * ${String(step)}`,
      eval_time: `${String(step * STEP)}s`,
      exp_samples: [],
    })),
  };
  // JSON is YAML.
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [RULES], evaluation_interval: test.interval, tests: [test] }),
  );
  const { file: program, args } = (await promtool())(['test', 'rules', file]);
  const output = await new Promise<string>((resolve) => {
    execFile(program, args, { maxBuffer: 2 ** 26 }, (_, stdout, stderr) => {
      resolve(stdout + stderr);
    });
  });
  const firings = parse(output);
  if (firings.length === 0 && !output.includes('SUCCESS')) throw new Error(`promtool has failed:\n${output}`);
  return firings;
}

function parse(output: string): Firing[] {
  const firings: Firing[] = [];
  const latest = new Map<string, Firing>();
  for (const [, text = '', value] of output.matchAll(/\{(alertname=[^}]*)\} ([\d.E+]+)/g)) {
    const step = Number(value);
    const pairs = [...text.matchAll(/(\w+)="([^"]*)"/g)].map(
      ([, name = '', label = '']) => [name, label] as const,
    );
    const earlier = latest.get(text);
    const firing =
      earlier?.to === step - 1 ? earlier : { labels: Object.fromEntries(pairs), from: step, to: step };
    firing.to = step;
    if (firing !== earlier) firings.push(firing);
    latest.set(text, firing);
  }
  return firings;
}
