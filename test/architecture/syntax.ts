import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { parseSync, type ESTree } from 'vite';
import { root, sourceFiles } from './imports.js';

export type Node = ESTree.Node;

export interface Source {
  /** Relative to `packages`. */
  readonly file: string;
  readonly text: string;
}

export function packageSources(): Source[] {
  const packages = path.join(root, 'packages');
  return readdirSync(packages)
    .flatMap((name) => sourceFiles(path.join(packages, name, 'src')))
    .map((file) => ({ file: path.relative(packages, file), text: readFileSync(file, 'utf8') }));
}

/** The syntax tree of one file. */
export class Syntax {
  readonly #text: string;
  readonly #nodes: Node[] = [];
  readonly #parents = new Map<Node, Node>();

  constructor({ file, text }: Source) {
    this.#text = text;
    this.#add(parseSync(file, text, { preserveParens: false }).program, null);
  }

  find<Type extends Node['type']>(...types: Type[]): Extract<Node, { type: Type }>[] {
    return this.#nodes.filter((node): node is Extract<Node, { type: Type }> =>
      (types as string[]).includes(node.type),
    );
  }

  textOf({ start, end }: Node): string {
    return this.#text.slice(start, end);
  }

  /** The value of the file's first constant with this name. */
  constant(name: string): Node | undefined {
    const isIt = (node: Node): node is ESTree.VariableDeclarator =>
      node.type === 'VariableDeclarator' && node.id.type === 'Identifier' && node.id.name === name;
    return this.#nodes.find(isIt)?.init ?? undefined;
  }

  /** From the inside out. */
  around(node: Node): Node[] {
    const parent = this.#parents.get(node);
    return parent === undefined ? [] : [parent, ...this.around(parent)];
  }

  #add(value: unknown, parent: Node | null): void {
    if (typeof value !== 'object' || value === null) return;
    const node = 'type' in value ? (value as Node) : null;
    if (node !== null) this.#nodes.push(node);
    if (node !== null && parent !== null) this.#parents.set(node, parent);
    for (const child of Object.values(value)) this.#add(child, node ?? parent);
  }
}

/** The name of the function or method that the node calls. */
export function calledName(node: Node): string | undefined {
  if (node.type !== 'CallExpression') return undefined;
  const callee = node.callee.type === 'MemberExpression' ? node.callee.property : node.callee;
  return callee.type === 'Identifier' ? callee.name : undefined;
}
