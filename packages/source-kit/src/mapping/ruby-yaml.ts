/* Psych's rules as a schema of js-yaml. With the library's own schemas, the id `12e45678` would be a number, and no object could be read. */
import {
  constructFromEvents,
  defineMappingTag,
  defineScalarTag,
  defineSequenceTag,
  FAILSAFE_SCHEMA,
  mergeTag,
  type MappingTagOptions,
  type SequenceTagOptions,
} from 'js-yaml';
import { isDocument, scalarText, setMember, Unreadable } from './document-value.js';
import { writeJson } from './json-writer.js';
import { implicitValue, RubySymbol, taggedValue } from './ruby-scalar.js';
import { libyamlEvents } from './yaml-events.js';

type Hash = Record<string, unknown>;

const STANDARD = 'tag:yaml.org,2002:';
/** Characters of the JSON of a hash or array that is a key. */
const LONGEST_KEY = 65_536;
const AMBIGUOUS = new Unreadable(
  'has two keys that are the same name in JSON, such as :id and "id", with different values',
  "Have the application use one kind of key, or deliver the whole column with payloadFormat: 'text' and no path.",
);

/** The key behind each name of a hash. Keys of different kinds are different keys in Ruby, even if they have the same name. */
const KEYS = Symbol('keys');
const keysOf = (hash: Hash): Map<string, unknown> => Reflect.get(hash, KEYS) as Map<string, unknown>;
const ANY = { matchByTagPrefix: true, identify: () => false };

const HASH: MappingTagOptions<Hash> = {
  ...ANY,
  create: () => ({ [KEYS]: new Map() }),
  has: (hash, key) => keysOf(hash).has(nameOf(key)),
  keys: (hash) => keysOf(hash).values(),
  get: (hash, key) => hash[nameOf(key)],
  // A repeated key replaces its value, as in Ruby.
  addPair(hash, key, given) {
    const [keys, name, value] = [keysOf(hash), nameOf(key), valueOf(given)];
    const isAmbiguous =
      keys.has(name) &&
      (hash[name] === AMBIGUOUS || (kindOf(keys.get(name)) !== kindOf(key) && !isSame(hash[name], value)));
    setMember(hash, name, isAmbiguous ? AMBIGUOUS : value);
    keys.set(name, key);
    return '';
  },
};

const ARRAY: SequenceTagOptions<unknown[]> = {
  ...ANY,
  create: () => [],
  addItem: (items, item) => void items.push(valueOf(item)),
};

const ORDERED_HASH: SequenceTagOptions<Hash> = {
  ...ANY,
  create: HASH.create,
  addItem(hash, pair) {
    for (const [name, key] of keysOf(pair as Hash)) HASH.addPair(hash, key, (pair as Hash)[name]);
  },
};

const PSYCH = FAILSAFE_SCHEMA.withTags(
  mergeTag,
  defineScalarTag('plain', { implicit: true, resolve: implicitValue, identify: () => false }),
  // Ruby writes a hash, array or string that has instance variables as a mapping, with the content in one member.
  defineMappingTag('!ruby/hash-with-ivars', { ...HASH, finalize: elementsOf }),
  defineMappingTag('!ruby/array:', { ...HASH, finalize: (hash) => (hash['internal'] ?? hash) as Hash }),
  defineMappingTag('!ruby/string', { ...HASH, finalize: (hash) => (hash['str'] ?? hash) as Hash }),
  defineMappingTag(`${STANDARD}map`, { ...HASH, matchByTagPrefix: false }),
  defineSequenceTag(`${STANDARD}seq`, { ...ARRAY, matchByTagPrefix: false }),
  ...['!', STANDARD].map((prefix) => [
    defineScalarTag(prefix, {
      ...ANY,
      resolve: (text, _, tag) => taggedValue(text, tag.replace(STANDARD, '!!')),
    }),
    defineSequenceTag(`${prefix}omap`, ORDERED_HASH),
    defineSequenceTag(prefix, ARRAY),
    defineMappingTag(prefix, HASH),
  ]),
);

export function isYaml(text: string): boolean {
  return /^---\s/.test(text);
}

/**
 * Reads what Ruby's Psych has written, into plain data. An object of any class is the mapping that Ruby wrote for it.
 *
 * @throws Unreadable, or another error if the text is malformed
 */
export function parseRubyYaml(text: string): unknown {
  const { events, source } = libyamlEvents(text);
  const [value, ...others] = constructFromEvents(events, { source, schema: PSYCH, json: true });
  if (others.length > 0) throw new SyntaxError('The YAML has more than one document.');
  return valueOf(value);
}

function valueOf(node: unknown): unknown {
  return node instanceof RubySymbol ? `:${node.name}` : node;
}

function nameOf(key: unknown): string {
  if (key instanceof RubySymbol) return key.name;
  return isDocument(key) ? writeJson(key, LONGEST_KEY) : (scalarText(key) ?? '');
}

function kindOf(key: unknown): string {
  return key instanceof RubySymbol ? 'symbol' : typeof key;
}

function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  return typeof one === typeof other && scalarText(one) !== null && scalarText(one) === scalarText(other);
}

/** Released versions delivered the mapping as written, so a configured path may go through `elements`. */
function elementsOf(hash: Hash): Hash {
  const content = (hash['elements'] ?? hash) as Hash;
  if (isDocument(content) && !Object.hasOwn(content, 'elements'))
    Object.defineProperty(content, 'elements', { value: content });
  return content;
}
