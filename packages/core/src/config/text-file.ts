/**
 * Decodes a text file as editors and shells save it: UTF-8, or UTF-16 with a byte order mark (Windows PowerShell's `>`).
 * The result has no byte order mark, and every line ends with a line feed.
 */
export function decodeTextFile(content: Uint8Array): string {
  const [first, second] = content;
  let encoding = 'utf-8';
  if (first === 0xff && second === 0xfe) encoding = 'utf-16le';
  if (first === 0xfe && second === 0xff) encoding = 'utf-16be';
  return new TextDecoder(encoding).decode(content).replaceAll(/\r\n?/g, '\n');
}
