const withBom = (text: string): string => `\uFEFF${text.replaceAll('\n', '\r\n')}`;

/** How editors and shells save a text. */
export const SAVED_AS: readonly (readonly [name: string, encode: (text: string) => Buffer])[] = [
  ['CRLF', (text) => Buffer.from(text.replaceAll('\n', '\r\n'))],
  ['CR', (text) => Buffer.from(text.replaceAll('\n', '\r'))],
  ['a byte order mark', (text) => Buffer.from(withBom(text))],
];
