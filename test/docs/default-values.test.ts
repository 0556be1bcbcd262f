/*
 * Writing an option's default value changes nothing. The options and their defaults come from the tables of the configuration
 * reference, which are generated from the types here, so a new option is tested without an edit to this file.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { inspect } from 'node:util';
import { internalsOf } from '@strandline/pipeline';
import { stringify } from 'yaml';
import { describe, expect, onTestFinished, test } from 'vitest';
import { loadYaml } from '../../packages/cli/src/config/yaml/load-yaml.js';
import { SourceTypes } from '../surface/src/source-types.ts';
import { documentedOptions, documentedValue, type DocumentedOption } from './default-values/documented.js';
import { UNTESTED, parsePipeline, SUBJECTS, type Options, type Subject } from './default-values/subjects.js';
import { root } from './pages.js';
import { configurationPage, ENTRIES } from './reference/configuration.js';

type Default = readonly [name: string, value: unknown];

const documented = documentedOptions(configurationPage(new SourceTypes(root, ENTRIES)));

function optionsOf({ sections }: Subject): DocumentedOption[] {
  return documented.filter(({ section }) => sections.includes(section));
}

function valueAt(object: unknown, name: string): unknown {
  return name.split('.').reduce((value, step) => (value as Options | null | undefined)?.[step], object);
}

function written(options: Options, [name, value]: Default): Options {
  const [first = '', ...rest] = name.split('.');
  if (rest.length === 0) return { ...options, [first]: value };
  return { ...options, [first]: written(Object(options[first]) as Options, [rest.join('.'), value]) };
}

function isData(value: unknown): boolean {
  if (typeof value !== 'object') return typeof value !== 'function' && value !== undefined;
  const isPlain =
    value !== null && [Object.prototype, Array.prototype].includes(Reflect.getPrototypeOf(value) ?? {});
  return isPlain && Object.values(value).every(isData);
}

/** A parsed value need not be valid input: a missing list may be parsed as an empty one. */
function accepts({ parse }: Subject, options: Options): boolean {
  try {
    parse(options);
    return true;
  } catch {
    return false;
  }
}

/** The default of each option that `base` leaves out: the documented value, or else the one that parsing has filled in. */
function defaultsOf(subject: Subject, base: Options): Default[] {
  const parsed = subject.parse(base);
  return optionsOf(subject).flatMap((option): Default[] => {
    const { name } = option;
    const parent = name.split('.').slice(0, -1).join('.');
    // A member of a group that is off would turn the group on.
    const isOff = parent !== '' && (valueAt(base, parent) ?? valueAt(parsed, parent) ?? null) === null;
    if (option.stated === 'required' || isOff || valueAt(base, name) !== undefined) return [];
    const value = documentedValue(option, base);
    if (value !== undefined) return [[name, value]];
    const filled: Default = [name, valueAt(parsed, name)];
    return isData(filled[1]) && accepts(subject, written(base, filled)) ? [filled] : [];
  });
}

/** It compares functions by name, and takes a member that is undefined for a missing one. */
function shown(config: unknown): string {
  return inspect(config, { depth: 5, sorted: true, compact: false }).replaceAll(
    /^ *\w+: undefined,?\n|,$/gm,
    '',
  );
}

test('every section of the reference that has options is tested, or is listed as untested', () => {
  const tested = Object.values(SUBJECTS).flatMap(({ sections }) => sections);
  const sections = new Set(documented.map(({ section }) => section));
  expect([...sections].toSorted()).toEqual([...new Set([...tested, ...UNTESTED])].toSorted());
});

describe.each(Object.entries(SUBJECTS))('%s', (_, subject) => {
  describe.each(Object.entries(subject.bases))('%s', (__, base) => {
    const defaults = defaultsOf(subject, base);
    const configOf = (...given: Default[]): string => shown(subject.parse(given.reduce(written, base)));

    test.each(defaults)('is the same with %s: %o', (name, value) => {
      expect(configOf([name, value])).toBe(configOf());
    });

    test('is the same with all defaults', () => {
      expect(configOf(...defaults)).toBe(configOf());
    });

    test('is the same with every other option set to undefined', () => {
      const unset = optionsOf(subject).filter(({ name }) => !name.includes('.') && !(name in base));
      expect(configOf(...unset.map(({ name }): Default => [name, undefined]))).toBe(configOf());
    });

    const { create } = subject;
    if (create === undefined) return;

    // Otherwise it could tell a written default from a missing one, although both are parsed alike.
    test('reads an option that has a default only while it is parsed', () => {
      const names = new Set(defaults.map(([name]) => name.split('.')[0]));
      const read: unknown[] = [];
      const note = (name: string | symbol): void => {
        if (names.has(String(name)) && new Error().stack?.includes('parse-config') !== true) read.push(name);
      };
      const { stackTraceLimit } = Error;
      onTestFinished(() => void (Error.stackTraceLimit = stackTraceLimit));
      Error.stackTraceLimit = 50;
      const watched = new Proxy(defaults.reduce(written, base), {
        get: (options, name) => (note(name), Reflect.get(options, name) as unknown),
        has: (options, name) => (note(name), name in options),
      });
      create(watched as never);
      expect(read).toEqual([]);
    });
  });

  test('has a config for each documented default', () => {
    const bases = Object.values(subject.bases);
    const tried = new Set(bases.flatMap((base) => defaultsOf(subject, base).map(([name]) => name)));
    const literal = optionsOf(subject).filter((one) =>
      bases.some((base) => documentedValue(one, base) !== undefined),
    );
    expect(literal.map(({ name }) => name).filter((name) => !tried.has(name))).toEqual([]);
  });
});

test('a YAML config is the same with all defaults', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'strandline-defaults-'));
  onTestFinished(() => {
    rmSync(directory, { recursive: true });
  });
  const configOf = (fill: (name: string, options: Options) => Options): string => {
    const given = (name: string): Options => fill(name, SUBJECTS[name]?.bases['alone'] ?? {});
    const file = path.join(directory, 'strandline.yaml');
    const parts = {
      source: { postgres: given('postgres') },
      offsets: { redis: given('redisOffsets') },
      handle: { webhook: given('webhook') },
    };
    writeFileSync(file, stringify({ ...given('definePipeline'), ...parts }));
    return shown(loadYaml(file).map((pipeline) => parsePipeline(internalsOf(pipeline)?.options as never)));
  };
  const filled = (name: string, base: Options): Options =>
    defaultsOf(SUBJECTS[name] ?? expect.fail(name), base).reduce(written, base);
  expect(configOf(filled)).toBe(configOf((_, base) => base));
});
