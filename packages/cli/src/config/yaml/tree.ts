import {
  constructFromEvents,
  CORE_SCHEMA,
  defineScalarTag,
  EVENT_ID,
  getScalarValue,
  mapTag,
  mergeTag,
  NOT_RESOLVED,
  parseEvents,
  YAMLException,
  type Event,
} from 'js-yaml';
import { invalidYaml } from './errors.js';
import type { FieldPath } from './references.js';

export const MAX_VALUES = 250_000;

const SYNTAX_REMEDY =
  'Indent with spaces, put a space after each colon, and quote values that begin with a special character.';
const DUPLICATE_REMEDY = 'An earlier line sets the same field. Remove one of the two, or merge their values.';

/** A number, boolean or null. Its option may want the text instead, as for the password `007`. */
export class Typed {
  constructor(
    readonly value: unknown,
    readonly text: string,
  ) {}
}

const nameOf = (key: unknown): unknown => (key instanceof Typed ? key.text : key);

const SCHEMA = CORE_SCHEMA.withTags(
  mergeTag,
  CORE_SCHEMA.tags.flatMap((tag) => {
    if (tag.nodeKind !== 'scalar' || !tag.implicit) return [];
    const resolve: typeof tag.resolve = (text, ...rest) => {
      const value: unknown = tag.resolve(text, ...rest);
      return value === NOT_RESOLVED ? value : new Typed(value, text);
    };
    return defineScalarTag(tag.tagName, { ...tag, resolve });
  }),
  {
    ...mapTag,
    has: (fields: Record<string, unknown>, key) => mapTag.has(fields, nameOf(key)),
    // `{ password:text }` is one key, which a message about unknown fields would show.
    addPair: (fields: Record<string, unknown>, key, value) =>
      String(nameOf(key)).includes(':') && value instanceof Typed && value.text === ''
        ? 'a field without a value'
        : mapTag.addPair(fields, nameOf(key), value),
  },
);

/** Where a field or item begins, and the same for those in it. */
interface Place {
  readonly offset: number;
  readonly inner: Map<string, Place>;
}

/** A parsed YAML document, and the lines of its fields. */
export class YamlTree {
  /** A scalar is a string or `Typed`. Aliases of one anchor share an object, which may contain itself. */
  readonly root: unknown;
  readonly #text: string;
  readonly #place: Place;

  /** Throws `CLI_CONFIG_INVALID`. */
  constructor(file: string, text: string) {
    try {
      const { source, events } = parse(text);
      this.#text = source;
      const documents = constructFromEvents(events, {
        source,
        schema: SCHEMA,
        maxTotalMergeKeys: MAX_VALUES,
      });
      if (documents.length > 1)
        YAMLException.throwAt(source, source.lastIndexOf('\n---') + 1, 'a second document');
      [this.root] = documents;
      this.#place = placeOf(source, events);
    } catch (error) {
      // After its first words, the parser's message may quote the source, which may hold a secret.
      const { reason = '', mark } = error as Partial<YAMLException>;
      const problem = /^[a-z ]*/i.exec(reason)?.[0].trim() ?? '';
      const remedy = problem.startsWith('duplicated') ? DUPLICATE_REMEDY : SYNTAX_REMEDY;
      throw invalidYaml(
        file,
        `line ${String((mark?.line ?? 0) + 1)} is not valid YAML (${problem}).`,
        remedy,
      );
    }
  }

  /** The line of a field, or of its nearest ancestor if it is absent. 0 if it has none. */
  lineOf(path: FieldPath): number {
    let [place, offset]: [Place | undefined, number] = [this.#place, -1];
    for (const field of path) offset = (place = place?.inner.get(String(field)))?.offset ?? offset;
    return offset < 0 ? 0 : this.#text.slice(0, offset).split('\n').length;
  }

  /** The string at a path, or the number or boolean as it is written. */
  textAt(path: FieldPath): string | undefined {
    const node = path.reduce<unknown>(
      (parent, field) => Reflect.get(Object(parent) as object, field),
      this.root,
    );
    if (node instanceof Typed) return node.value === null ? undefined : node.text;
    return typeof node === 'string' ? node : undefined;
  }
}

/** People put the closing bracket of a long list or mapping below its field's name, as in JSON. The library wants it further right. */
function parse(text: string): { readonly source: string; readonly events: Event[] } {
  for (let source = text; ;) {
    try {
      return { source, events: parseEvents(source, {}) };
    } catch (error) {
      const { reason, mark: { position = 0, column = 0 } = {} } = error as Partial<YAMLException>;
      const [before, line] = [source.slice(0, position - column), source.slice(position - column)];
      if (reason !== 'deficient indentation' || !/^ *[\]}]/.test(line)) throw error;
      source = `${before} ${line}`;
    }
  }
}

/** The library keeps no positions with the values that it constructs. */
function placeOf(source: string, events: readonly Event[]): Place {
  const anchors = new Map<string, Place['inner']>();
  let next = 1;
  const read = (): Place => {
    const [event, inner] = [events[next++], new Map<string, Place>()];
    if (event === undefined || !('anchorStart' in event)) return { offset: -1, inner };
    const anchor = source.slice(event.anchorStart, event.anchorEnd);
    if (event.type === EVENT_ID.ALIAS)
      return { offset: event.anchorStart, inner: anchors.get(anchor) ?? inner };
    anchors.set(anchor, inner);
    if (event.type === EVENT_ID.SCALAR) return { offset: event.valueStart, inner };
    for (let first = events[next]; first?.type !== EVENT_ID.POP; first = events[next]) {
      const isField = event.type === EVENT_ID.MAPPING;
      const name =
        isField && first?.type === EVENT_ID.SCALAR ? getScalarValue(source, first) : String(inner.size);
      const item = read();
      const value = isField ? read().inner : item.inner;
      inner.set(name, { offset: item.offset, inner: value });
      if (name !== '<<') continue;
      // A mapping's own fields come before those that it merges.
      for (const merged of value.has('0') ? value.values().map((one) => one.inner) : [value])
        for (const [field, place] of merged) inner.getOrInsert(field, place);
    }
    next += 1;
    return { offset: event.start, inner };
  };
  return read();
}
