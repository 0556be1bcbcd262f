import ts from 'typescript';
import { Shapes, type Shape } from './shape.ts';

/** Reads declaration files with the TypeScript checker. */
export class Declarations {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;
  readonly #shapes: Shapes;

  constructor(files: readonly string[], options: ts.CompilerOptions = {}) {
    this.#program = ts.createProgram(files, {
      strict: true,
      target: ts.ScriptTarget.ES2023,
      module: ts.ModuleKind.NodeNext,
      lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
      types: ['node'],
      ...options,
    });
    this.#checker = this.#program.getTypeChecker();
    this.#shapes = new Shapes(this.#checker);
  }

  /** A file's exports, named `type X` or `value X`. A class is both. */
  exportsOf(file: string): Map<string, Shape> {
    const checker = this.#checker;
    const source = this.#program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (!module) throw new Error(`${file} is missing. Run npm run build.`);
    const exports = new Map<string, Shape>();
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      if (symbol.flags & ts.SymbolFlags.Type)
        exports.set(`type ${exported.name}`, this.#shapes.of([checker.getDeclaredTypeOfSymbol(symbol)]));
      if (checker.getTypeOfSymbol(module).getProperty(exported.name))
        exports.set(`value ${exported.name}`, this.#shapes.of([checker.getTypeOfSymbol(symbol)]));
    }
    return exports;
  }
}
