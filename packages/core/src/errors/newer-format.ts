/** The remedy of every error about data that a newer release has stored. */
export const NEWER_FORMAT_REMEDY =
  'The data was left unchanged. Upgrade Strandline to the release that wrote it, or a later one.';

/** Names stored data that this release refuses to read, and both format versions. */
export function newerFormatProblem(subject: string, found: string, supported: string): string {
  return `A newer release of Strandline wrote ${subject}: found ${found}, and this release reads ${supported}.`;
}
