/*
 * Compose, dotenv-expand and Kubernetes expand a variable inside another one's value. Our env files, `docker --env-file` and single
 * quotes do not. If the reference stayed in a URL, `setup` would make its text, which is no secret, the password of a replication role.
 */

const REFERENCES: readonly RegExp[] = [
  // ${NAME}, ${NAME:-default} and ${{ secrets.NAME }}. `URL` encodes braces and spaces, but never a dollar sign.
  /\$(?:\{|%7B)(?:\{|%7B| |%20)*[a-z_].*?(?:\}|%7D)/i,
  // $(NAME) of Kubernetes, and a shell's $(cat file).
  /\$\([a-z_][\w%./ -]*\)/i,
  // {{ name }} of a template.
  /\{\{ *[a-z_.].*?\}\}/i,
  // $NAME and %NAME% count only as a whole part of the URL, because pa$SWORD is an ordinary password.
  /(?:^|[:/@=,])(?:(?:\$[A-Z_][A-Z\d_]*)+|%[A-Z_][A-Z\d_]*%)(?:$|[:/@?&,])/,
  // Words that an underscore joins, as in $db_password, are a name wherever they stand.
  /\$[a-z]{2,}_[a-z]{2,}/i,
];

/** Completes a sentence about a URL. It does not quote the reference, which may be part of a real password. */
export const REFERENCE_RULE =
  'must not contain an unexpanded reference such as ${NAME} or $NAME. Write the value in its place. ' +
  'If a password really has such characters, percent-encode them: %24 for $, %25 for % and %7B for {';

export function hasReference(url: string): boolean {
  return REFERENCES.some((pattern) => pattern.test(url));
}

/** The options that hold URLs, or other options that do. Templates, such as a relay's subject, have references by design. */
const URL_OPTION =
  /^(\w*url|uri|connection(String)?|endpoint|proxy|origins|brokers|postgres|mysql|cluster|nodes)$/i;

/** An issue for each URL among a factory's options that has a reference. */
export function referenceIssues(
  value: unknown,
  path: readonly string[] = [],
): { readonly path: readonly string[]; readonly message: string }[] {
  if (typeof value === 'string') return hasReference(value) ? [{ path, message: REFERENCE_RULE }] : [];
  if (typeof value !== 'object' || value === null) return [];
  return Object.keys(value)
    .filter((name) => (Array.isArray(value) && path.length > 0) || URL_OPTION.test(name))
    .flatMap((name) => referenceIssues(Reflect.get(value, name), [...path, name]));
}
