import { hostname, userInfo } from 'node:os';
import { advise, question, strandline, type Controls } from '@strandline/core';
import {
  commandsFor,
  deadLettersCommand,
  KeyExplainer,
  releaseCommand,
  shortKey,
  splitHolds,
  startOrAbandon,
  type CommandOptions,
  type ControlClient,
} from '@strandline/pipeline';
import { CliError } from '../../errors.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import type { CommandContext } from '../../command-kit/runner.js';
import { waitText } from '../../output/key-wait.js';
import { written, type Streams } from '../../output/streams.js';
import { amount, commandHint, json, orderText, printable } from '../../output/text.js';

export type ControlContext = CommandContext<ControlClient>;

export interface AttributionOptions extends PipelineFlags {
  readonly by?: string;
  readonly note?: string;
}

/** For each replay. A rebuild holds thousands of keys, all for the same reason. */
const EXPLAINED_KEYS = 32;

const SOON = ' This takes effect within two seconds. Running handlers finish.';

export async function pause(
  { pipeline, client, streams }: ControlContext,
  options: AttributionOptions,
): Promise<void> {
  const { paused, changed } = await client.pause(attribution(options));
  const text = changed
    ? `Paused pipeline ${pipeline}.${SOON}`
    : `Pipeline ${pipeline} was already paused ${orderText(paused)}`;
  await answer(streams, options, { pipeline, paused, changed }, text);
}

export async function resume(
  { pipeline, client, streams }: ControlContext,
  options: PipelineFlags,
): Promise<void> {
  const { was, changed } = await client.resume();
  const text =
    was === null
      ? `Pipeline ${pipeline} was not paused.`
      : `Resumed pipeline ${pipeline}. It had been paused ${orderText(was)}`;
  await answer(streams, options, { pipeline, was, changed }, text);
}

export async function hold(
  { pipeline, client, streams }: ControlContext,
  key: string,
  options: AttributionOptions,
): Promise<void> {
  const { held, changed } = await client.hold(key, attribution(options));
  const name = `Key ${printable(key)} of pipeline ${pipeline}`;
  const text = changed ? `${name} is now held.${SOON}` : `${name} was already held ${orderText(held)}`;
  await answer(streams, options, { pipeline, held, changed }, text);
}

/** Throws `CLI_NOTHING_FOUND`. */
export async function release(
  { pipeline, client, streams }: ControlContext,
  key: string,
  options: PipelineFlags,
): Promise<void> {
  const { was, changed } = await client.release(key);
  if (was === null && changed)
    return answer(
      streams,
      options,
      { pipeline, was, changed },
      `${printable(key)} held no keys, and no longer keeps rows from being pruned.`,
    );
  if (was === null) throw await notHeldError({ pipeline, client }, key);
  const { replays, halfRebuilt } = splitHolds([{ ...was, key }]);
  const released = `Released key ${printable(key)} of pipeline ${pipeline}`;
  let text = `${released}. It had been held ${orderText(was)}`;
  if (halfRebuilt.length > 0) text = `Removed the mark ${printable(key)} of pipeline ${pipeline}.`;
  for (const { replay } of replays)
    text =
      `${released}, which ${key === `replay:${replay}` ? 'abandons' : 'was held by'} the replay ${replay}.\n${halfRebuiltText(await client.controls(), pipeline)}`.trimEnd();
  await answer(streams, options, { pipeline, was, changed }, text);
}

function halfRebuiltText({ held }: Controls, pipeline: string): string {
  const marks = splitHolds(held).halfRebuilt;
  const lines = marks.slice(0, EXPLAINED_KEYS).map(({ key, handler }) => {
    const options = [
      ...(key === null ? [] : [`--key=${shortKey(key)}`]),
      ...(handler === null ? [] : ['--handler', handler]),
    ];
    const which = key === null ? 'All keys' : `Key ${printable(shortKey(key))}`;
    return `${which} may be half rebuilt. Run ${commandHint(pipeline, 'rebuild', ...options)}.\n`;
  });
  const omitted = marks.length - lines.length;
  return (
    lines.join('') + (omitted === 0 ? '' : `So may ${amount(omitted, 'further key')}, which --json lists.\n`)
  );
}

async function notHeldError(
  { pipeline, client }: Pick<ControlContext, 'pipeline' | 'client'>,
  key: string,
): Promise<CliError> {
  const name = `Key ${JSON.stringify(key)} of pipeline ${pipeline}`;
  const { replays } = splitHolds((await client.controls()).held);
  const replay = replays.find((one) => (one.key ?? key) === key)?.replay;
  const [problem, remedy] =
    replay === undefined
      ? [
          `${name} is not held.`,
          question(
            'Is the key parked, or is its name wrong?',
            ['it is parked', advise`run ${deadLettersCommand('retry', key)}.`],
            ['its name is wrong', advise`list the held keys with ${strandline('keys', 'list')}.`],
          ),
        ]
      : [
          `${name} is held by the replay ${replay}, and by no operator.`,
          startOrAbandon(advise`run ${releaseCommand(`replay:${replay}`)}`, false),
        ];
  return new CliError('CLI_NOTHING_FOUND', problem, remedy);
}

export async function list(
  { pipeline, client, streams }: ControlContext,
  options: PipelineFlags,
): Promise<void> {
  const controls = await client.controls();
  const { paused, held: whole } = controls;
  const { operators, replays, halfRebuilt } = splitHolds(whole);
  const marks = new Set(halfRebuilt.map(({ entry }) => entry));
  const held = whole.filter(({ key }) => !marks.has(key)).map((one) => ({ ...one, key: shortKey(one.key) }));
  const explainer = new KeyExplainer(
    { controls, details: null, stored: null, isStopped: false, now: Date.now() },
    commandsFor(pipeline),
  );
  const explained = (key: string | null): string => {
    const wait = explainer.of(key ?? '');
    return wait === null ? '' : waitText({ ...wait, key });
  };
  const counts = new Map<string, number>();
  const shown = replays.filter(({ replay }) => {
    const count = (counts.get(replay) ?? 0) + 1;
    counts.set(replay, count);
    return count <= EXPLAINED_KEYS;
  });
  const omitted = replays.length - shown.length;
  const text = [
    ...(paused === null ? [] : [`Pipeline ${pipeline} was paused ${orderText(paused)}\n`]),
    ...[...new Set([...operators, ...shown].map(({ key }) => key))].map(explained),
    omitted === 0 ? '' : `Replays hold ${amount(omitted, 'further key')}, which --json lists.\n`,
    halfRebuiltText(controls, pipeline),
    `${pipeline}: ${amount(held.length, 'held key')}. For other stuck keys, see ${commandHint(pipeline, 'status')}.`,
  ].join('');
  await answer(streams, options, { pipeline, paused, held, ...(marks.size > 0 && { halfRebuilt }) }, text);
}

function attribution({ by = defaultOperator(), note = '' }: AttributionOptions): CommandOptions {
  return { by, note };
}

function defaultOperator(): string {
  return `${userName()}@${hostname()}`.slice(0, 100);
}

/** A container may run under a uid that has no user name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return 'unknown';
  }
}

async function answer(streams: Streams, options: PipelineFlags, value: unknown, text: string): Promise<void> {
  await written(streams.stdout, options.json === true ? json(value) : `${text}\n`);
}
