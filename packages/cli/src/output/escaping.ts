/* Keys, names and the messages of servers are text. Whichever command prints them, a terminal must not act on them. */
import { printableOutput } from '@strandline/core/remedy';
import type { Output, Streams } from './streams.js';

/** The sequences that `colorsFor` is used for: bold, dim, red, green and yellow, and their ends. */
const STYLE = /(\u001b\[(?:1|2|22|3[1239])m)/;

/** The same streams, which escape every control character except a line feed and a tab. */
export function escaping(streams: Streams): Streams {
  return {
    // Node opens stdin on first use.
    get stdin() {
      return streams.stdin;
    },
    stdout: filtered(streams.stdout, printableOutput),
    stderr: filtered(streams.stderr, printableOutput),
  };
}

/** For a text with the styles of `colorsFor`. Pass users' text in it through `printable`, or it could set one of those too. */
export function styled(output: Output): Output {
  return output.isTTY === true ? filtered(terminalOf(output), printableStyled) : output;
}

/** For SQL that may be piped into a client, where an escaped name would be another name. A terminal still gets the escapes. */
export function verbatim(output: Output): Output {
  return output.isTTY === true ? output : terminalOf(output);
}

/** Like `printableOutput`, but it keeps the styles. */
export function printableStyled(text: string): string {
  return text
    .split(STYLE)
    .map((part, at) => (at % 2 === 0 ? printableOutput(part) : part))
    .join('');
}

/** For a prompt, or a line that is redrawn. The caller must escape what it writes there. */
export function terminalOf(output: Output): Output {
  return output.unescaped ?? output;
}

function filtered(unescaped: Output, filter: (text: string) => string): Output {
  return {
    unescaped,
    isTTY: unescaped.isTTY === true,
    write: (text, done) => unescaped.write(filter(text), done),
  };
}
