import { expect, test } from 'vitest';
import { CODE } from '../integration/shared/code-in-messages.js';
import { calledName, packageSources, Syntax } from './syntax.js';

/** Packages, folders and files that only a program or a config module reaches. */
const ONLY_FROM_CODE = [
  /^(conformance|outbox|strandline|telemetry)\//,
  /\/(inbox|mistakes|modules|routing|schema-tools|threads)\//,
  /^cli\/src\/(config\/pipelines-of|init\/(config-formats\/typescript|generated-pipeline|options))\.ts/,
  /^delivery\/src\/(config\/(stub-handler|user-code)|engine\/(batch|handler)-context)\.ts/,
  // They call the functions that options can be.
  /^(handlers\/src\/webhook\/target|kafka\/src\/(client\/sasl|relay\/layout)|source-kit\/src\/mapping\/row-fault)\.ts/,
];

/** Texts in other files that YAML never shows. */
const NOT_SHOWN = [
  // The loader rewrites validation errors, as packages/cli/test/yaml-messages.test.ts checks.
  /^.(must be|cannot be combined|needs threads|is a routeEffect|Correct the options of|Pass a directory)/,
  // A program has misused an object.
  /definePipeline\(\) again|definePipeline itself|A closed store|once for each pipeline|pass a review function|memoryOffsets|on a single machine|webhook\(\) posts/,
  // The option is a function.
  /^'a function'$/,
  /(url|headers|password) function|Correct the function|subject is a function|receivers in webhook\(/,
  // The config has a hook, or a handler of the user's.
  /onReplayStart (failed|has failed|clears\.|delete)|(load returns|config has|config's) onReplayStart|has no onReplayStart, so|Add onReplayStart/,
  /A config module must|calls an inbox from a function/,
];

test('a message that a YAML config can cause asks for no function, and prints no TypeScript', () => {
  const sources = packageSources().filter(
    ({ file, text }) =>
      !ONLY_FROM_CODE.some((pattern) => pattern.test(file)) &&
      text.split('\n').some((line) => /['"`]/.test(line) && CODE.test(line)),
  );
  const found = sources.flatMap((source) => {
    const syntax = new Syntax(source);
    return syntax
      .find('Literal', 'TemplateLiteral')
      .filter((node) => !syntax.around(node).some((one) => calledName(one) === 'invariant'))
      .map((node) =>
        node.type === 'Literal'
          ? syntax.textOf(node)
          : `\`${node.quasis.map(({ value }) => value.raw).join('…')}`,
      )
      .filter((text) => /^['"`].* /s.test(text) && CODE.test(text))
      .filter((text) => !NOT_SHOWN.some((pattern) => pattern.test(text)))
      .map((text) => `${source.file}: ${text}`);
  });
  expect(sources.length).toBeGreaterThan(20);
  expect(found).toEqual([]);
});
