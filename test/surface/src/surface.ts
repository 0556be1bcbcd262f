import type * as Strandline from 'strandline';
import type * as Admin from 'strandline/admin';
import type * as Metrics from 'strandline/metrics';
import { Checkout } from './checkout.ts';
import { commandsOf } from './commands.ts';
import { Declarations } from './declarations.ts';
import { routesOf } from './routes.ts';
import { missingTypes, printTypes } from './type-report.ts';

/** The current state of one file of the report. */
export interface Section {
  readonly name: string;
  lines(): string[];
  /** The entries of an earlier report that no longer exist. */
  missing(report: readonly string[]): string[];
}

/** Reads the public surface of a built checkout. Connects to no database. */
export async function readSurface(root: string): Promise<Section[]> {
  const checkout = new Checkout(root);
  return [...declared(checkout), list('cli', await commandsOf(checkout)), ...(await served(checkout))];
}

function declared(checkout: Checkout): Section[] {
  const entryPoints = checkout.entryPoints();
  const sources = checkout.sources();
  const errorFiles = sources
    .filter(({ text }) => /export class [^{]+extends \w*Error\b/.test(text))
    .map((source) => source.declaration);
  const declarations = new Declarations([...entryPoints.map(({ file }) => file), ...errorFiles]);
  const exports = new Map(
    entryPoints.flatMap(({ specifier, file }) =>
      [...declarations.exportsOf(file)].map(([name, shape]) => [`${specifier} ${name}`, shape] as const),
    ),
  );
  const classCodes = errorFiles
    .flatMap((file) => [...declarations.exportsOf(file).values()])
    .flatMap((shape) => [...(shape.children.get('.code')?.().leaves ?? [])])
    .flatMap((leaf) => /(?<=^")[A-Z_\d]+/.exec(leaf) ?? []);
  // The HTTP API also answers with codes that belong to no class.
  const plainCodes = sources.flatMap(({ text }) => text.match(/(?<=')ADMIN_[A-Z_]+(?=')/g) ?? []);
  return [
    { name: 'types', lines: () => printTypes(exports), missing: (report) => missingTypes(report, exports) },
    list('error-codes', [...classCodes, ...plainCodes]),
  ];
}

async function served(checkout: Checkout): Promise<Section[]> {
  const { definePipeline, memoryOffsets, postgres } = checkout.load('strandline') as typeof Strandline;
  const { startAdmin } = checkout.load('strandline/admin') as typeof Admin;
  const { prometheusMetrics } = checkout.load('strandline/metrics') as typeof Metrics;
  const source = postgres({
    url: 'postgres://unused.invalid/unused',
    outbox: { table: 'outbox', id: 'id', key: 'key', type: 'type', payload: 'payload' },
  });
  // A scrape of /metrics inspects the source.
  source.inspect = () => Promise.reject(new Error('There is no database.'));
  const pipelines = [
    definePipeline({ name: 'surface', source, offsets: memoryOffsets(), handle: () => undefined }),
  ];
  const metrics = prometheusMetrics({ pipelines });
  const registered = metrics.registry.getMetricsAsArray() as unknown as {
    name: string;
    type: string;
    labelNames: string[];
  }[];
  metrics.close();
  const names = registered.flatMap(({ name, type, labelNames }) => [
    `${name} ${type}`,
    ...labelNames.map((label) => `${name} {${label}}`),
  ]);
  const admin = await startAdmin({ pipelines, address: { host: '127.0.0.1', port: 0 }, token: 'a-token' });
  try {
    return [list('metrics', names), list('routes', await routesOf(admin.url, 'a-token'))];
  } finally {
    await admin.stop();
  }
}

function list(name: string, entries: readonly string[]): Section {
  const present = new Set(entries);
  return {
    name,
    lines: () => [...present].sort(),
    missing: (report) => report.filter((line) => !present.has(line)),
  };
}
