/** Control and bidirectional characters. A key must not be able to move the cursor or reorder text in a terminal. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** The same, without the line feed and the tab. */
const CONTROLS_IN_OUTPUT = new RegExp(`(?![\\n\\t])${CONTROLS.source}`, CONTROLS.flags);

/** Escapes untrusted text for one line of a terminal. */
export function printable(text: string): string {
  return text.replaceAll(CONTROLS, escaped);
}

/**
 * Like `printable`, for all that is written to stdout or stderr. It cannot tell a key's line feed from ours, so it keeps both.
 * `JSON.stringify` leaves DEL, the C1 controls and the bidirectional ones as they are. Its result has the same value after this.
 */
export function printableOutput(text: string): string {
  return text.replaceAll(CONTROLS_IN_OUTPUT, escaped);
}

function escaped(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
