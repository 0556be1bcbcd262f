import type { Member, SourceTypes } from '../../surface/src/source-types.ts';
import { code, linkTo, oneLine, requireNone, table } from './markdown.js';

export interface Section {
  /** With its `#` signs. */
  readonly heading: string;
  /** The interfaces or aliases whose members it lists. A member belongs to the first section that has it. */
  readonly types: readonly string[];
  /** Written before each name, such as `retry.`. */
  readonly prefix?: string;
  /** The members are given to the user's code, so they have no defaults. */
  readonly isArgument?: true;
  readonly note?: string;
  /** Divides a long table: each subheading with its members, in order. Every member must be named. */
  readonly topics?: Readonly<Record<string, readonly string[]>>;
}

/** The sentence `Default 10 s.` or `Default: no limit.` */
const DEFAULT_SENTENCE = /(?<=^|\. )Default:? (.+?)\.(?: |$)/;
/** The value in `` `link` (default) starts a new trace ``. */
const DEFAULT_VALUE = /(`[^`]+`) \(default\)/;
/** A longer list of alternatives would crowd the table. */
const LONGEST_TYPE = 80;

/** Turns the members of option types into tables. Each member is listed once, and other sections link to it. */
export class OptionTables {
  readonly #types: SourceTypes;
  readonly #sections: readonly Section[];
  readonly #owners = new Map<object, Section>();
  readonly #uncommented: string[] = [];

  constructor(types: SourceTypes, sections: readonly Section[]) {
    this.#types = types;
    this.#sections = sections;
    for (const section of sections.toReversed())
      for (const member of types.membersOf(...section.types))
        for (const declaration of member.declarations) this.#owners.set(declaration, section);
  }

  /** Throws if a listed member has no doc comment. */
  blocks(): string[] {
    const blocks = this.#sections.flatMap((section) => this.#blocksOf(section));
    requireNone('Write a doc comment on', this.#uncommented);
    return blocks;
  }

  /** The section that lists the member. */
  ownerOf({ declarations }: Member): Section | undefined {
    return declarations.flatMap((declaration) => this.#owners.get(declaration) ?? [])[0];
  }

  #blocksOf(section: Section): string[] {
    const members = this.#types.membersOf(...section.types);
    const own = members.filter((member) => this.ownerOf(member) === section);
    const notes = [section.note ?? [], this.#inherited(members, section)].flat().join(' ');
    return [section.heading, notes, ...this.#tablesOf(own, section)].filter((text) => text !== '');
  }

  #tablesOf(members: readonly Member[], section: Section): string[] {
    const { topics, isArgument } = section;
    if (topics === undefined) {
      const sorted = members.toSorted((a, b) =>
        isArgument ? 0 : Number(b.isRequired) - Number(a.isRequired),
      );
      return [this.#tableOf(sorted, section)];
    }
    const named = Object.values(topics).flat();
    requireNone(
      'Choose a topic for',
      members.map(({ name }) => name).filter((name) => !named.includes(name)),
    );
    return Object.entries(topics).flatMap(([heading, names]) => [
      `### ${heading}`,
      this.#tableOf(
        names.flatMap((name) => members.filter((member) => member.name === name)),
        section,
      ),
    ]);
  }

  #tableOf(members: readonly Member[], section: Section): string {
    const rows = members.flatMap((member) => this.#rowsOf(member, section.prefix ?? '', section));
    const header = section.isArgument
      ? ['Member', 'Type', 'Meaning']
      : ['Option', 'Type', 'Default', 'Meaning'];
    return rows.length === 0 ? '' : table(header, rows);
  }

  /** Sentences that name the members which other sections list. */
  #inherited(members: readonly Member[], section: Section): string[] {
    return this.#ownersOf(members)
      .filter((owner) => owner !== section)
      .map((owner) => {
        const listed = this.#types.membersOf(...owner.types).filter((each) => this.ownerOf(each) === owner);
        const isTaken = (each: Member): boolean =>
          members.some((one) => one.name === each.name && this.ownerOf(one) === owner);
        const taken = listed.filter(isTaken).map(({ name }) => name);
        const left = listed.filter((each) => !isTaken(each)).map(({ name }) => name);
        if (taken.length <= left.length) return `Also takes ${code(...taken)} from ${link(owner)}.`;
        return `Takes the options of ${link(owner)}${left.length === 0 ? '' : `, except ${code(...left)}`}.`;
      });
  }

  #ownersOf(members: readonly Member[]): Section[] {
    return [...new Set(members.flatMap((member) => this.ownerOf(member) ?? []))];
  }

  #rowsOf(member: Member, prefix: string, section: Section): string[][] {
    const name = prefix + member.name;
    if (member.comments.length === 0) this.#uncommented.push(`${name} (${section.types.join()})`);
    // An object with methods is a component, such as a source. One without comments is explained by its parent.
    const inner = member.members().some(({ isMethod }) => isMethod) ? [] : member.members();
    const unlisted = inner.filter((each) => this.ownerOf(each) === undefined);
    const nested = unlisted.some(({ comments }) => comments.length > 0) ? unlisted : [];
    const links = this.#ownersOf(inner).map((owner) => ` See ${link(owner)}.`);
    const type = typeCell(member, nested.length + links.length > 0);
    const comment = oneLine(member.comments.join(' '));
    const row = section.isArgument
      ? [code(name), type, comment + links.join('')]
      : [code(name), type, defaultOf(member, comment), meaningOf(comment) + links.join('')];
    return [row, ...nested.flatMap((each) => this.#rowsOf(each, `${name}.`, section))];
  }
}

function link({ heading }: Section): string {
  return linkTo(heading.replace(/^#+ /, ''));
}

/** @param hasRows whether the members of the value have rows of their own */
function typeCell({ type }: Member, hasRows: boolean): string {
  const isObject = (text: string): boolean => /^(\{|[A-Z]\w*$)/.test(text) && !/^(Duration|Size)$/.test(text);
  const alternatives = [
    ...new Set(
      type.map((text) => (hasRows && isObject(text) ? 'object' : text.replace(/^\w+Options\[]$/, 'array'))),
    ),
  ];
  return alternatives.join(', ').length > LONGEST_TYPE ? '' : code(...alternatives);
}

function defaultOf({ isRequired }: Member, comment: string): string {
  const stated = DEFAULT_SENTENCE.exec(comment)?.[1] ?? DEFAULT_VALUE.exec(comment)?.[1];
  return stated ?? (isRequired ? 'required' : '');
}

function meaningOf(comment: string): string {
  return comment.replace(DEFAULT_SENTENCE, '').replace(DEFAULT_VALUE, '$1').trim();
}
