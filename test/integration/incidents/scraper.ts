import { setTimeout as delay } from 'node:timers/promises';
import type { Environment } from './environment.js';

/** Milliseconds. */
const INTERVAL = 1_000;

export interface Scrape {
  /** Seconds. */
  readonly at: number;
  /** By the series' name with its labels. */
  readonly values: ReadonlyMap<string, number>;
}

/** Scrapes every process of some environments, and adds the target labels that Prometheus has in Kubernetes. */
export class Scraper implements AsyncDisposable {
  readonly #environments: readonly Environment[];
  readonly #scrapes: Scrape[] = [];
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(environments: readonly Environment[]) {
    this.#environments = environments;
    this.#running = this.#run();
  }

  /** The values of one metric in the latest scrape. */
  latest(metric: string): number[] {
    const values = [...(this.#scrapes.at(-1)?.values ?? [])];
    return values.filter(([series]) => series.startsWith(`${metric}{`)).map(([, value]) => value);
  }

  /** Returns a function that gives the scrapes which have begun since this call. */
  fromNow(): () => Scrape[] {
    const from = performance.now() / 1_000;
    return () => this.#scrapes.filter(({ at }) => at >= from);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const at = performance.now() / 1_000;
      const targets = this.#environments.flatMap(({ name, replicas }) =>
        replicas.map(async (replica, n) => {
          const labels = `job="strandline",namespace="${name}",pod="shop-${String(n)}",instance="${String(replica.port)}"`;
          return samplesOf((await replica.get('/metrics')) ?? '', labels);
        }),
      );
      this.#scrapes.push({ at, values: new Map((await Promise.all(targets)).flat()) });
      await delay(INTERVAL);
    }
  }
}

function samplesOf(body: string, targetLabels: string): [string, number][] {
  return [...body.matchAll(/^(strandline_\w+(?<!_bucket))\{(.*)\} (\S+)$/gm)].map(
    ([, metric = '', labels = '', value]) => [`${metric}{${labels},${targetLabels}}`, Number(value)],
  );
}
