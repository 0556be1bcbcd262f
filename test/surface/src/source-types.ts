import path from 'node:path';
import ts from 'typescript';

/** A property or method. The variants of a union are merged by name. */
export interface Member {
  readonly name: string;
  /** Identify the member wherever it is inherited. */
  readonly declarations: readonly object[];
  /** The doc comments of its variants, without tags. */
  readonly comments: readonly string[];
  readonly isRequired: boolean;
  readonly isMethod: boolean;
  /** The alternatives of its type, such as `'now'`, `Duration`, `function` and `{ time }`. */
  readonly type: readonly string[];
  /** The members of its value, or of that array's items. */
  members(): Member[];
}

/** Aliases that say more than their definitions. */
const NAMED = new Set(['Duration', 'Size', 'Position']);
const OPTIONS = /Options|Settings|Definition|Request/;

/** Reads types and their doc comments from the sources. For speed it loads no dependency, so their types have only names. */
export class SourceTypes {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;

  /** @param entries the files to start from, relative to `root` */
  constructor(root: string, entries: readonly string[]) {
    const { config } = ts.readConfigFile(path.join(root, 'tsconfig.json'), (file) =>
      ts.sys.readFile(file),
    ) as {
      config: { compilerOptions: { paths: Record<string, string[]> } };
    };
    const { paths } = config.compilerOptions;
    const options = { strict: true, target: ts.ScriptTarget.ES2023, lib: ['lib.es2023.d.ts'], types: [] };
    const host = ts.createCompilerHost(options);
    host.resolveModuleNameLiterals = (specifiers, importer) =>
      specifiers.map(({ text }) => {
        const file = text.startsWith('.')
          ? path.resolve(path.dirname(importer), text.replace(/\.js$/, '.ts'))
          : paths[text]?.map((source) => path.resolve(root, source))[0];
        return {
          resolvedModule: file === undefined ? undefined : { resolvedFileName: file, extension: '.ts' },
        };
      });
    const files = entries.map((entry) => path.join(root, entry));
    this.#program = ts.createProgram(files, options, host);
    this.#checker = this.#program.getTypeChecker();
  }

  /** The members of the union of these interfaces or aliases. Each name must be declared once. */
  membersOf(...names: string[]): Member[] {
    return this.#members(names.map((name) => this.#checker.getTypeAtLocation(this.#declaration(name))));
  }

  /** The options of each function that the entry files export, and of each method of the named interface. */
  optionsOfFunctions(methodsOf: string): Map<string, Member[]> {
    const checker = this.#checker;
    const exported = this.#program.getRootFileNames().flatMap((file) => {
      const source = this.#program.getSourceFile(file);
      const module = source && checker.getSymbolAtLocation(source);
      return module ? checker.getTypeOfSymbol(module).getProperties() : [];
    });
    const methods = checker.getTypeAtLocation(this.#declaration(methodsOf)).getProperties();
    return new Map(
      [...exported, ...methods].map((symbol) => {
        const parameters = checker
          .getTypeOfSymbol(symbol)
          .getCallSignatures()
          .flatMap((signature) => signature.parameters)
          .filter(({ valueDeclaration }) => OPTIONS.test(typeNodeOf(valueDeclaration)?.getText() ?? ''));
        return [symbol.name, this.#members(parameters.map((each) => checker.getTypeOfSymbol(each)))];
      }),
    );
  }

  #declaration(name: string): ts.Node {
    const [found, ...others] = this.#program
      .getSourceFiles()
      .filter((file) => !file.isDeclarationFile)
      .flatMap((file) => [...file.statements])
      .filter((node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node))
      .filter((node) => node.name.text === name);
    if (found === undefined || others.length > 0) throw new Error(`Expected one type with the name ${name}.`);
    return found;
  }

  #members(types: readonly ts.Type[]): Member[] {
    const variants = types.flatMap((type) => this.#objectsIn(type));
    const properties = variants
      .flatMap((variant) => variant.getProperties())
      // A variant excludes an option by giving it the type `undefined`.
      .filter((symbol) => !(this.#checker.getTypeOfSymbol(symbol).flags & ts.TypeFlags.Undefined))
      // `valueOf` is declared only to steer inference: see `PipelineDefinition`.
      .filter(({ name }) => name !== 'valueOf')
      .filter(({ name, declarations }) => !name.startsWith('#') && declarations !== undefined);
    return [...new Set(properties.map(({ name }) => name))].map((name) => {
      const symbols = properties.filter((symbol) => symbol.name === name);
      return this.#member(name, symbols, symbols.length === variants.length);
    });
  }

  #member(name: string, symbols: readonly ts.Symbol[], isInEveryVariant: boolean): Member {
    const declarations = [...new Set(symbols.flatMap((symbol) => symbol.declarations ?? []))];
    const comments = symbols.map((each) =>
      ts.displayPartsToString(each.getDocumentationComment(this.#checker)),
    );
    const isMethod = symbols.some(({ flags }) => flags & (ts.SymbolFlags.Method | ts.SymbolFlags.Accessor));
    return {
      name,
      declarations,
      comments: [...new Set(comments)].filter((comment) => comment !== ''),
      isRequired: isInEveryVariant && symbols.every(({ flags }) => !(flags & ts.SymbolFlags.Optional)),
      isMethod,
      type: [...new Set(declarations.flatMap((each) => this.#describe(each)))],
      members: () => this.#members(symbols.map((each) => this.#checker.getTypeOfSymbol(each))),
    };
  }

  /** The object types of the sources in a union or an array. */
  #objectsIn(type: ts.Type): ts.Type[] {
    if (type.isUnion()) return type.types.flatMap((member) => this.#objectsIn(member));
    if (this.#checker.isArrayType(type))
      return this.#checker
        .getTypeArguments(type as ts.TypeReference)
        .flatMap((item) => this.#objectsIn(item));
    const isOurs = type
      .getProperties()
      .every(({ declarations = [] }) =>
        declarations.every((node) => !node.getSourceFile().isDeclarationFile),
      );
    return isOurs && type.getProperties().length > 0 ? [type] : [];
  }

  #describe(node: ts.Node | undefined): string[] {
    if (node === undefined || node.kind === ts.SyntaxKind.UndefinedKeyword) return [];
    if (ts.isFunctionLike(node)) return ['function'];
    if (ts.isUnionTypeNode(node)) return node.types.flatMap((member) => this.#describe(member));
    if (ts.isArrayTypeNode(node)) {
      const items = this.#describe(node.elementType);
      return [items.length === 1 && /^\w+$/.test(items.join()) ? `${items.join()}[]` : 'array'];
    }
    if (ts.isTypeLiteralNode(node))
      return [`{ ${node.members.map(({ name }) => name?.getText()).join(', ')} }`];
    if (ts.isTypeReferenceNode(node)) return this.#describeReference(node);
    if (ts.isIndexedAccessTypeNode(node)) {
      const type = this.#checker.getTypeAtLocation(node);
      return (type.isUnion() ? type.types : [type]).map((each) =>
        this.#checker.typeToString(each).replaceAll('"', "'"),
      );
    }
    const inner = typeNodeOf(node);
    return inner === undefined && ts.isTypeNode(node) ? [node.getText()] : this.#describe(inner);
  }

  #describeReference(node: ts.TypeReferenceNode): string[] {
    const name = node.typeName.getText();
    if (['Readonly', 'Partial', 'Omit'].includes(name)) return this.#describe(node.typeArguments?.[0]);
    if (name === 'Record') return ['object'];
    let symbol = this.#checker.getSymbolAtLocation(node.typeName);
    if (symbol && symbol.flags & ts.SymbolFlags.Alias) symbol = this.#checker.getAliasedSymbol(symbol);
    const alias = symbol?.declarations?.find(ts.isTypeAliasDeclaration);
    return alias === undefined || NAMED.has(name) ? [name] : this.#describe(alias.type);
  }
}

/** The annotation of a declaration, or the operand of `readonly` or of parentheses. */
function typeNodeOf(node: ts.Node | undefined): ts.TypeNode | undefined {
  return (node as { type?: ts.TypeNode } | undefined)?.type;
}
