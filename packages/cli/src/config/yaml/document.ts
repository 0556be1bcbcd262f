import { readTextFile } from '@strandline/core/files';
import { env } from '@strandline/pipeline';
import { CliError } from '../../errors.js';
import { FieldErrors, fieldName, invalidYaml } from './errors.js';
import { References, type FieldPath, type VariableReader } from './references.js';
import { isUncheckedText, referencedValue } from './scalars.js';
import { MAX_VALUES, Typed, YamlTree } from './tree.js';

const MAX_DEPTH = 100;

const SECRET_FIELD =
  /password|passphrase|secret|token|credentials|connection\.pass$|webhook\.headers|(tls|ssl)\.(key|pfx)/i;

export interface YamlConfig {
  /** The document as plain data, with its environment references resolved. */
  readonly data: unknown;
  readonly errors: FieldErrors;
  /** The text of the string, number or boolean at a path, with its references resolved. */
  readonly textAt: (path: FieldPath) => string | undefined;
  readonly warnings: readonly string[];
}

/** Replaces the file's content and the environment. */
export interface YamlInput {
  readonly text: string;
  readonly variable: VariableReader;
}

/** Throws `CLI_CONFIG_FAILED`, `CLI_CONFIG_INVALID`, and `PIPELINE_CONFIG` for a variable that is not set. */
export function readYaml(file: string, given?: YamlInput): YamlConfig {
  // A tab on an otherwise empty line is not valid indentation.
  const source = (given?.text ?? readText(file)).replaceAll(/^[^\S\n]+$/gm, '');
  const references = new References(source, given?.variable ?? env);
  const secrets = references.expansions;
  const tree = new YamlTree(file, references.markedText);
  const errors = new FieldErrors(file, secrets, (path) => tree.lineOf(path));
  const warnings: string[] = [];
  let values = 0;
  const resolve = (node: unknown, path: FieldPath): unknown => {
    if ((values += 1) > MAX_VALUES || path.length > MAX_DEPTH)
      throw invalidYaml(
        file,
        `line ${String(tree.lineOf(path.slice(0, 1)))} has aliases that expand beyond 250,000 values or 100 levels.`,
        'Use fewer aliases inside anchors, and none inside its own anchor.',
      );
    let value = node;
    if (node instanceof Typed) value = node.value !== null && isUncheckedText(path) ? node.text : node.value;
    if (Array.isArray(value)) return value.map((item, index) => resolve(item, [...path, index]));
    if (typeof value === 'object' && value !== null) {
      // Top-level `x-` fields hold anchors, as in Docker Compose.
      const fields = Object.entries(value).filter(([name]) => path.length > 0 || !name.startsWith('x-'));
      const named = fields.map(([name, item]): [string, unknown] => [references.unmarked(name), item]);
      return Object.fromEntries(named.map(([name, item]) => [name, resolve(item, [...path, name])]));
    }
    if (node instanceof Typed && node.text === '' && fieldName(path).endsWith('.webhook.secret'))
      warnings.push(
        `${file}: line ${String(tree.lineOf(path))}: ${fieldName(path)} is blank, so requests are sent unsigned. Set a secret, or write secret: null if that is intended.`,
      );
    if (typeof value !== 'string') return value;
    if (SECRET_FIELD.test(fieldName(path)) && !secrets.has(value)) secrets.set(value, '<hidden>');
    const text = errors.at(path, 'env', () => references.resolve(value, path));
    return text === references.unmarked(value) ? text : referencedValue(text, path);
  };
  const textAt = (path: FieldPath): string | undefined => {
    const text = tree.textAt(path);
    return text === undefined ? undefined : references.resolve(text, path);
  };
  return { data: resolve(tree.root ?? null, []), errors, textAt, warnings };
}

function readText(file: string): string {
  const remedy = 'Let this user read the file.';
  return readTextFile(
    file,
    (cause) => new CliError('CLI_CONFIG_FAILED', `${file} cannot be read.`, remedy, { cause }),
  );
}
