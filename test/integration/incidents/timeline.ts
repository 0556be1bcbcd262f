/*
 * Alerts wait for minutes, and no test can. So time is stretched: seconds of real scrapes stand for a phase of many minutes, in which
 * every series goes on as it was moving. A counter keeps its rate, an age that was growing keeps growing, and any other gauge keeps its
 * last value. This cannot show what begins only after those seconds, such as a window that fills up.
 */
import type { Random } from '@strandline/test-kit';
import type { Scrape } from './scraper.js';

/** Seconds between two samples, as in infra/prometheus/prometheus.yaml. */
export const STEP = 15;

const isCounter = (series: string): boolean => series.includes('_total{');
const isAge = (series: string): boolean => /(_age|_lag)_seconds\{/.test(series);
const isEpoch = (series: string): boolean => series.startsWith('strandline_epoch{');

type Values = Scrape['values'];

/** The samples that Prometheus would have stored. */
export class Timeline {
  readonly steps: Values[] = [];
  /** What stretching has added to each counter. Without it, the next phase would begin with a reset. */
  readonly #added = new Map<string, number>();

  /** A steady state. */
  stretch(scrapes: readonly Scrape[], minutes: number): void {
    const [first, last] = [scrapes[0], scrapes.at(-1)];
    if (first === undefined || last === undefined || first === last)
      throw new Error('A rate needs two scrapes.');
    for (let step = 0; step < (minutes * 60) / STEP; step += 1)
      this.#push(last.values, (series, value) => {
        const rate = (value - (first.values.get(series) ?? value)) / (last.at - first.at);
        if (isCounter(series))
          this.#added.set(series, (this.#added.get(series) ?? 0) + Math.max(0, rate) * STEP);
        // An age that starts over, like that of a poll, gains little over the whole recording.
        return isAge(series) && rate > 0.5 && last.at - first.at > STEP ? value + rate * step * STEP : value;
      });
  }

  /** A passing state: three of its scrapes, in their order, stand for 45 seconds. */
  pass(scrapes: readonly Scrape[]): void {
    for (const third of [1, 2, 3])
      this.#push(
        scrapes[Math.ceil((scrapes.length * third) / 3) - 1]?.values ?? new Map(),
        (_, value) => value,
      );
  }

  /**
   * Processes that a supervisor keeps restarting. Each sample meets them at a random moment of the recording, and the epoch of each
   * pipeline keeps its rate.
   */
  repeat(scrapes: readonly Scrape[], minutes: number, random: Random): void {
    const seconds = (scrapes.at(-1)?.at ?? 0) - (scrapes[0]?.at ?? 0);
    const before = highestEpochs(this.steps);
    const reached = highestEpochs(scrapes.map(({ values }) => values));
    for (let step = 0; step < (minutes * 60) / STEP; step += 1)
      this.#push(random.pick(scrapes).values, (series, value) => {
        if (!isEpoch(series)) return value;
        const [from = value, to = value] = [before, reached].map((epochs) => epochs.get(pipelineOf(series)));
        return to + Math.floor(((to - from) / seconds) * step * STEP);
      });
  }

  #push(values: Values, moved: (series: string, value: number) => number): void {
    const all = [...values].map(([series, value]): [string, number] => [
      series,
      moved(series, value) + (this.#added.get(series) ?? 0),
    ]);
    this.steps.push(new Map(all));
  }
}

const pipelineOf = (series: string): string => series.replace(/,pod=.*/, '');

function highestEpochs(all: readonly Values[]): Map<string, number> {
  const epochs = new Map<string, number>();
  for (const [series, value] of all.flatMap((values) => [...values].filter(([name]) => isEpoch(name))))
    epochs.set(pipelineOf(series), Math.max(value, epochs.get(pipelineOf(series)) ?? 0));
  return epochs;
}
