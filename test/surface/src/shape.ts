import ts from 'typescript';

/** A type reduced to its structure. Union members and overloads are merged, and our own type names are dropped. */
export interface Shape {
  /** Primitives, literals, and the names of other libraries' classes and interfaces. */
  readonly leaves: ReadonlySet<string>;
  /** By step: `.member`, `(0)` parameter, `()` result, `.new(0)`, `[]` element, `<0>` type argument. */
  readonly children: ReadonlyMap<string, () => Shape>;
}

type Step = readonly [name: string, type: ts.Type];

/** Builds shapes lazily. Equal types share one shape, which lets a walk over recursive types end. */
export class Shapes {
  readonly #checker: ts.TypeChecker;
  readonly #ids = new Map<ts.Type, number>();
  readonly #shapes = new Map<string, Shape>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  of(types: readonly ts.Type[]): Shape {
    const members = [...new Set(types.flatMap((type) => this.#flatten(type)))];
    const key = members
      .map((type) => this.#id(type))
      .sort()
      .join();
    const shape = this.#shapes.get(key) ?? this.#build(members);
    this.#shapes.set(key, shape);
    return shape;
  }

  #id(type: ts.Type): number {
    const id = this.#ids.get(type) ?? this.#ids.size;
    this.#ids.set(type, id);
    return id;
  }

  #flatten(type: ts.Type): ts.Type[] {
    if (type.isUnionOrIntersection()) return type.types.flatMap((member) => this.#flatten(member));
    if (!(type.flags & ts.TypeFlags.InstantiableNonPrimitive)) return [type];
    const constraint = this.#checker.getBaseConstraintOfType(type);
    return constraint && constraint !== type ? this.#flatten(constraint) : [this.#checker.getUnknownType()];
  }

  #build(members: readonly ts.Type[]): Shape {
    const leaves = new Set<string>();
    const steps: Step[] = [];
    for (const type of members) {
      if (!(type.flags & ts.TypeFlags.Object)) leaves.add(this.#checker.typeToString(type));
      else if (this.#checker.isArrayType(type) || this.#checker.isTupleType(type))
        steps.push(...this.#typeArguments(type).map((element): Step => ['[]', element]));
      else if (isForeignClass(type)) {
        leaves.add(type.symbol.name);
        steps.push(...this.#typeArguments(type).map((argument, at): Step => [`<${at}>`, argument]));
      } else steps.push(...this.#members(type));
    }
    const child = (step: string): Shape =>
      this.of(steps.filter(([name]) => name === step).map(([, type]) => type));
    return { leaves, children: new Map(steps.map(([step]) => [step, () => child(step)])) };
  }

  #typeArguments(type: ts.Type): readonly ts.Type[] {
    if (!((type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference)) return [];
    const reference = type as ts.TypeReference;
    // The list may end with the type of `this`.
    return this.#checker.getTypeArguments(reference).slice(0, reference.target.typeParameters?.length ?? 0);
  }

  *#members(type: ts.Type): Generator<Step> {
    for (const property of type.getProperties().filter(isPublic)) {
      const name = property.name.replace(/^__(@\w+)@\d+$/, '$1');
      yield [`.${name}`, this.#checker.getTypeOfSymbol(property)];
    }
    for (const index of this.#checker.getIndexInfosOfType(type)) yield ['[key]', index.type];
    for (const signature of type.getCallSignatures()) yield* this.#signature('', signature);
    for (const signature of type.getConstructSignatures()) yield* this.#signature('.new', signature);
  }

  *#signature(prefix: string, signature: ts.Signature): Generator<Step> {
    for (const [at, parameter] of signature.parameters.entries())
      yield [`${prefix}(${at})`, this.#checker.getTypeOfSymbol(parameter)];
    yield [`${prefix}()`, signature.getReturnType()];
  }
}

function isForeign({ declarations = [] }: ts.Symbol): boolean {
  return (
    declarations.length > 0 &&
    declarations.every((node) => node.getSourceFile().fileName.includes('/node_modules/'))
  );
}

function isForeignClass(type: ts.Type): boolean {
  const symbol = type.getSymbol();
  return (
    !!symbol && !!(symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface)) && isForeign(symbol)
  );
}

function isPublic(property: ts.Symbol): boolean {
  if (property.name === 'prototype' || property.name.startsWith('#')) return false;
  if (isForeign(property) && !property.name.startsWith('__@')) return false;
  const declaration = property.valueDeclaration;
  return !declaration || !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private);
}
