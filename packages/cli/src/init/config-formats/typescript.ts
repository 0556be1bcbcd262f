import { isList, type ConfigFormat, type Line, type Value } from './outline.js';

export const TYPESCRIPT: ConfigFormat = {
  write: (lines) => {
    const imports = new Set(['definePipeline']);
    const options = valueText({ kind: 'block', lines }, '', imports);
    return `import { ${[...imports].toSorted().join(', ')} } from 'strandline';\n\nexport default definePipeline(${options});\n`;
  },
  valueText: (value) => valueText(value, '', new Set()),
};

/** @param imports gets the functions that the text calls */
function valueText(value: Value, indent: string, imports: Set<string>): string {
  const inner = (one: Value): string => valueText(one, indent, imports);
  if (typeof value === 'string') return stringText(value);
  if (typeof value !== 'object') return value.toLocaleString('en-US').replaceAll(',', '_');
  if (isList(value)) return `[${value.map(inner).join(', ')}]`;
  switch (value.kind) {
    case 'variable':
      imports.add('env');
      return `env(${stringText(value.name)})`;
    case 'inline':
      return `{ ${Object.entries(value.fields)
        .map(([name, one]) => `${name}: ${inner(one)}`)
        .join(', ')} }`;
    case 'block':
      return `{\n${value.lines.map((line) => `${lineText(line, `${indent}  `, imports)}\n`).join('')}${indent}}`;
    case 'component':
      imports.add(value.factory);
      return `${value.factory}(${inner(value.options)})`;
    case 'stub':
      // The pipeline recognizes this function by its text, and warns while it runs: see `warnIfStub`.
      return `(event, ctx) {\n${indent}  ctx.log.info({ id: event.id, type: event.type }, 'handled');\n${indent}}`;
  }
}

function lineText(line: Line, indent: string, imports: Set<string>): string {
  if (line.kind === 'blank') return '';
  if (line.kind === 'comment') return `${indent}// ${line.text}`;
  const { name, value, isOff } = line;
  const isMethod = typeof value === 'object' && !isList(value) && value.kind === 'stub';
  return `${indent}${isOff ? '// ' : ''}${name}${isMethod ? '' : ': '}${valueText(value, indent, imports)},`;
}

function stringText(value: string): string {
  return `'${JSON.stringify(value)
    .slice(1, -1)
    .replaceAll('\\"', '"')
    .replaceAll("'", "\\'")
    .replaceAll('\u2028', '\\u2028')
    .replaceAll('\u2029', '\\u2029')}'`;
}
