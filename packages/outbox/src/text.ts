/** Whether a text is the same after it was sent as UTF-8 and stored by any of the servers. */
export function isStorable(text: string): boolean {
  return !text.includes('\0') && text.isWellFormed();
}

export const STORABLE = 'no NUL characters or unpaired surrogates';

/** As VARCHAR counts: code points. */
export function isLongerThan(text: string, characters: number): boolean {
  return text.length > characters && Array.from(text).length > characters;
}
