import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { theme } from '../browser/settings.ts';

export interface Series {
  readonly name: string;
  /** A CSS class, such as `series-1`. */
  readonly colour: string;
  readonly values: readonly (number | null)[];
  /** The newest value, formatted. */
  readonly now: string;
}

interface ChartOptions {
  readonly title: string;
  /** Seconds since 1970, one for each value. */
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  /** A fixed maximum for the y axis. */
  readonly max?: number;
}

const HEIGHT = 150;
/** The minimum width of the time axis, so that the first few samples are not stretched across the chart. */
const MIN_SECONDS = 120;
/** Uses the browser's time zone and locale. */
const CLOCK = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });

/** A line chart of the last 15 minutes. The legend has the current values as text, for screen readers. */
export function Chart({ title, times, series, format, max }: ChartOptions): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const names = series.map(({ name }) => name).join();

  useEffect(() => {
    const element = container.current;
    if (element === null) return;
    const chart = new uPlot(optionsFor(element, series, format, max), dataOf(times, series), element);
    plot.current = chart;
    const observer = new ResizeObserver(() => {
      chart.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    observer.observe(element);
    const dark = matchMedia('(prefers-color-scheme: dark)');
    const repaint = (): void => {
      chart.redraw(false);
    };
    dark.addEventListener('change', repaint);
    return () => {
      dark.removeEventListener('change', repaint);
      observer.disconnect();
      chart.destroy();
      plot.current = null;
    };
    // The plot is recreated only when its title, series or theme changes.
  }, [title, names, theme.value]);

  useEffect(() => {
    plot.current?.setData(dataOf(times, series));
  }, [times]);

  return (
    <figure class="chart">
      <figcaption>
        <span class="chart-title">{title}</span>
        {series.map(({ name, colour, now }) => (
          <span key={name} class="legend">
            <i class={colour} aria-hidden="true" />
            {name} <b>{now}</b>
          </span>
        ))}
      </figcaption>
      <div ref={container} class="plot" aria-hidden="true" />
    </figure>
  );
}

function dataOf(times: readonly number[], series: readonly Series[]): uPlot.AlignedData {
  return [times as number[], ...series.map(({ values }) => values as (number | null)[])];
}

function optionsFor(
  element: HTMLElement,
  series: readonly Series[],
  format: (value: number) => string,
  max: number | undefined,
): uPlot.Options {
  const axis = {
    stroke: () => getComputedStyle(element).color,
    grid: { stroke: () => getComputedStyle(element).borderTopColor, width: 1 },
    ticks: { show: false },
  };
  return {
    width: element.clientWidth || 300,
    height: HEIGHT,
    legend: { show: false },
    cursor: {
      sync: { key: 'charts' },
      points: { size: 6 },
      drag: { x: false, y: false },
    },
    scales: {
      x: { time: true, range: (_, low, high) => [Math.min(low, high - MIN_SECONDS), high] },
      y: { range: (_, __, high) => [0, max ?? (Number.isFinite(high) && high > 0 ? high * 1.15 : 1)] },
    },
    axes: [
      { ...axis, space: 90, size: 30, values: (_, ticks) => ticks.map((tick) => CLOCK.format(tick * 1_000)) },
      { ...axis, size: 78, values: (_, ticks) => ticks.map((tick) => format(tick)) },
    ],
    series: [
      {},
      ...series.map(({ colour: name }) => ({
        stroke: () => paintOf(element, name),
        width: 2,
        points: { show: false },
        spanGaps: false,
      })),
    ],
  };
}

/** Reads the colour of a series from its marker in the legend. */
function paintOf(element: HTMLElement, name: string): string {
  const mark = element.parentElement?.querySelector(`.legend .${name}`);
  return mark instanceof HTMLElement ? getComputedStyle(mark).backgroundColor : '';
}
