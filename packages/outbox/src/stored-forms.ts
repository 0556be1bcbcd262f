/** How to store each type that a schema can ask for and JSON lacks, by the name that validators give the type. */
const FORMS: ReadonlyMap<string, string> = new Map([
  ['date', 'write date.toISOString(), with a schema such as z.iso.datetime().pipe(z.coerce.date())'],
  ['map', 'write Object.fromEntries(map), with a schema such as z.record(z.string(), …)'],
  ['set', 'write [...set], with a schema such as z.array(…)'],
  ['uint8array', "write Buffer.from(bytes).toString('base64'), with a schema such as z.base64()"],
  ['buffer', "write buffer.toString('base64'), with a schema such as z.base64()"],
]);

/** The working form for a type such as `date` or arktype's `a Date`, without a full stop. Undefined for any other type. */
export function storedFormOf(type: unknown): string | undefined {
  const name = typeof type === 'string' ? type.replace(/^an? /, '') : '';
  const form = FORMS.get(name.toLowerCase());
  return form && `JSON has no ${name}: ${form}`;
}
