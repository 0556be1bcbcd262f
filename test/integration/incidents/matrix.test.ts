/*
 * Causes each incident in production while staging runs the same pipelines, and compares what an engineer on call would see with the
 * table in docs/guides/monitoring.md. The metrics are real, but their time is stretched: timeline.ts says how.
 */
import type { Problem } from '@strandline/pipeline';
import { Random, testSeed } from '@strandline/test-kit';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { firingsOf, type Firing } from './alerts.js';
import { Environment } from './environment.js';
import { guideRows, type GuideRow } from './guide.js';
import { INCIDENTS, type Incident } from './incidents.js';
import { causesOf, consolesOf, healthOf, rootsOf, statusOf } from './reports.js';
import { Scraper, type Scrape } from './scraper.js';
import { STEP, Timeline } from './timeline.js';

/** Seconds of real scrapes. An incident must outlast the 15 seconds between two polls of the servers. */
const RECORDED = { calm: 1, incident: 20 };
/** The minutes that they stand for. */
const MINUTES = { calm: 10, incident: 30 };
const PATIENCE = { timeout: 150_000, interval: 1_000 };

const GUIDE = guideRows();

let staging: Environment;

beforeAll(async () => {
  staging = await Environment.create('staging', 'postgres');
  await staging.start();
});
afterAll(() => staging[Symbol.asyncDispose]());

test('the guide has a row for each incident, and no other', () => {
  expect([...GUIDE.keys()]).toEqual(INCIDENTS.map(({ name }) => name));
});

test.for(
  INCIDENTS.flatMap((incident) =>
    (incident.databases ?? (['postgres'] as const)).map(
      (database) => [database, incident.name, incident] as const,
    ),
  ),
)('on %s: %s', { timeout: 600_000 }, async ([database, name, incident]) => {
  const row = GUIDE.get(name) ?? expect.fail('The guide lacks this incident.');
  const random = new Random(testSeed);
  await using production = await Environment.create('production', database);
  await production.start();
  await using scraper = new Scraper([production, staging]);
  const timeline = new Timeline();
  timeline.stretch(await recordCalm(production, scraper), MINUTES.calm);

  const began = timeline.steps.length;
  const sinceCause = scraper.fromNow();
  await incident.cause(production);
  await vi.waitFor(() => expectOneCause(production, incident, row), PATIENCE);
  if (incident.course === 'passes') timeline.pass(sinceCause());
  else if (incident.course === 'restarts')
    timeline.repeat(await recordRestarts(production, scraper), MINUTES.incident, random);
  else timeline.stretch(await record(production, scraper, RECORDED.incident), MINUTES.incident);

  const ended = timeline.steps.length;
  await incident.end(production);
  await production.delivers();
  timeline.stretch(await recordCalm(production, scraper), MINUTES.calm);

  const firings = await firingsOf(timeline, production.shop.project.file('alerts.test.yaml'));
  const [oneMinute, all] = [60 / STEP, JSON.stringify({ began, ended, firings }, null, 1)];
  expect(
    firings.filter(({ labels }) => labels['namespace'] !== 'production'),
    all,
  ).toEqual([]);
  expect(
    firings.filter(({ from, to }) => from < began || from >= ended || to >= ended + oneMinute),
    all,
  ).toEqual([]);
  expect(
    firings.filter(({ to }) => to < ended - 1),
    all,
  ).toEqual([]);
  for (const pipeline of production.shop.names) {
    const pages = row.critical.length === 0 ? [] : [expect.toBeOneOf([...row.critical]) as unknown];
    expect(namesOf(firings, pipeline, 'critical'), all).toEqual(pages);
    expect(namesOf(firings, pipeline, 'warning'), all).toEqual(row.warnings.toSorted());
  }
});

function namesOf(firings: readonly Firing[], pipeline: string, severity: string): string[] {
  const own = firings.filter(
    ({ labels }) => labels['pipeline'] === pipeline && labels['severity'] === severity,
  );
  return own.map(({ labels }) => labels['alertname'] ?? '').sort();
}

async function expectOneCause(production: Environment, incident: Incident, row: GuideRow): Promise<void> {
  const { course, reachesStandby = false, sparesOwner = false, logs, advises } = incident;
  const names = (where: string, problems: readonly Problem[]): void => {
    const [causes, shown] = [causesOf(problems), `${where}: ${JSON.stringify(problems)}`];
    expect(
      causes.filter((cause) => !row.causes.includes(cause)),
      shown,
    ).toEqual([]);
    expect(causes.length > 0, shown).toBe(row.causes.length > 0);
    if (advises !== undefined)
      for (const { action } of rootsOf(problems)) expect(action, shown).toMatch(advises);
  };
  const written = production.replicas.map(({ log }) => log);
  if (logs !== undefined)
    for (const log of reachesStandby ? written : [written.join('')]) expect(log).toMatch(logs);
  if (course === 'lasts' || course === 'passes') {
    const [health, consoles] = [await healthOf(production), await consolesOf(production)];
    for (const problems of reachesStandby ? health : [health.flat()]) names('/healthz', problems);
    for (const problems of sparesOwner ? [consoles.flat()] : consoles) names('the console', problems);
    for (const problems of [...health, ...consoles]) expectOneAdvice(problems);
  }
  const { problemDetails, stuckKeys } = await statusOf(production);
  names('status', problemDetails);
  expectOneAdvice([...problemDetails, ...stuckKeys]);
}

function expectOneAdvice(shown: readonly Pick<Problem, 'action'>[]): void {
  const actions = shown.map(({ action }) => action);
  if (actions.some((action) => action.includes('No action needed')))
    for (const action of actions) expect(action).toMatch(/^No action needed[^.`]*$/);
}

async function record(production: Environment, scraper: Scraper, seconds: number): Promise<Scrape[]> {
  const scrapes = scraper.fromNow();
  await production.until('the scrapes show what moves', () => {
    const times = scrapes().map(({ at }) => at);
    return Math.max(...times) - Math.min(...times) >= seconds;
  });
  return scrapes();
}

/** The last scrape stands for many minutes, so it must not be one in which a commit is still being retried. */
function recordCalm(production: Environment, scraper: Scraper): Promise<Scrape[]> {
  return vi.waitFor(async () => {
    const health = await healthOf(production);
    expect(health.map((problems) => rootsOf(problems).filter(({ severity }) => severity !== 'info'))).toEqual(
      [[], []],
    );
    const scrapes = await record(production, scraper, RECORDED.calm);
    expect(Math.min(...scraper.latest('strandline_offsets_available'))).toBe(1);
    // These come from a poll.
    expect(Math.max(...scraper.latest('strandline_parked_keys'))).toBe(0);
    return scrapes;
  }, PATIENCE);
}

async function recordRestarts(production: Environment, scraper: Scraper): Promise<Scrape[]> {
  const untilEachFails = (times: number): Promise<void> => {
    const goals = production.replicas.map(({ failures }) => failures + times);
    return production.until('each process has failed', () =>
      production.replicas.every(({ failures }, n) => failures >= (goals[n] ?? 0)),
    );
  };
  await untilEachFails(1);
  const scrapes = scraper.fromNow();
  await untilEachFails(3);
  return scrapes();
}
