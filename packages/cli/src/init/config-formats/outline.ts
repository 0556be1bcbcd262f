/* The options of a generated config with their comments, before they are written in TypeScript or YAML. */

export type Value = string | number | boolean | readonly Value[] | Variable | Fields | Component | Stub;

/** The value of an environment variable. */
export interface Variable {
  readonly kind: 'variable';
  readonly name: string;
}

/** An object on one line. */
export interface Inline {
  readonly kind: 'inline';
  readonly fields: Readonly<Record<string, Value>>;
}

/** An object with a line for each field. */
export interface Block {
  readonly kind: 'block';
  readonly lines: readonly Line[];
}

export type Fields = Inline | Block;

/** A source, store or handler. */
export interface Component {
  readonly kind: 'component';
  /** The function that TypeScript calls. */
  readonly factory: string;
  /** The field that selects it in YAML; null where the option has no other choice. */
  readonly choice: string | null;
  readonly options: Fields;
}

/** The handler that the user is to fill in. */
export interface Stub {
  readonly kind: 'stub';
}

export type Line =
  | { readonly kind: 'option'; readonly name: string; readonly value: Value; readonly isOff: boolean }
  | { readonly kind: 'comment'; readonly text: string }
  | { readonly kind: 'blank' };

export const BLANK: Line = { kind: 'blank' };
export const STUB: Stub = { kind: 'stub' };

export function option(name: string, value: Value): Line {
  return { kind: 'option', name, value, isOff: false };
}

/** An option that is offered in a comment. */
export function offered(name: string, value: Value): Line {
  return { kind: 'option', name, value, isOff: true };
}

/** Removes line breaks and controls, so that a column name cannot end the comment. */
export function comment(words: string): Line {
  return { kind: 'comment', text: words.replaceAll(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, ' ') };
}

export function variable(name: string): Variable {
  return { kind: 'variable', name };
}

export function inline(fields: Inline['fields']): Inline {
  return { kind: 'inline', fields };
}

export function block(lines: readonly Line[]): Block {
  return { kind: 'block', lines };
}

export function component(factory: string, choice: string | null, options: Fields): Component {
  return { kind: 'component', factory, choice, options };
}

export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** How one format is written. */
export interface ConfigFormat {
  /** The whole file. */
  readonly write: (lines: readonly Line[]) => string;
  /** A value on one line, for use in a comment. */
  readonly valueText: (value: Value) => string;
}
