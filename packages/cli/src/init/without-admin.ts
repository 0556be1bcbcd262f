import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { isFile } from '../config/find-config.js';
import { loginOf, parseTarget } from './connection-url.js';
import { textOf } from './variables.js';

/** Takes the place of the administrator's name and password. A config only needs them to be valid. */
const WITHHELD = 'strandline_no_login';

/** A shorter password, such as `postgres`, is also part of many harmless values. */
const DISTINCT_LENGTH = 12;

/** A URL of the same database with which nobody can log in. It has no parameters, because those can name a client certificate. */
export function standInUrl({ protocol, target }: ConnectionTarget): string {
  const slash = target.indexOf('/');
  return `${protocol}://${WITHHELD}@${target.slice(0, slash)}/${encodeURIComponent(target.slice(slash + 1))}`;
}

/**
 * The variables, with a stand-in wherever one has the administrator's login. `--url "$ADMIN_URL"` does not tell which variable that
 * is, so this goes by the values.
 */
export function withoutAdmin(variables: NodeJS.ProcessEnv, admin: ConnectionTarget): NodeJS.ProcessEnv {
  const result: NodeJS.ProcessEnv = {};
  for (const [name, value = ''] of Object.entries(variables)) result[name] = withheld(name, value, admin);
  for (const [name, file = ''] of Object.entries(variables)) {
    const base = /^(.*(?:URL|PASSWORD))_FILE$/.exec(name)?.[1];
    if (base === undefined) continue;
    const secret = secretIn(file);
    const replacement = withheld(base, secret, admin);
    if (replacement === secret) continue;
    // Not removed, because Node's --env-file would set it again.
    result[name] = '';
    if ((result[base] ?? '') === '') result[base] = replacement;
  }
  return result;
}

function withheld(name: string, value: string, admin: ConnectionTarget): string {
  const bare = value.trim().replace(/^(['"])(.*)\1$/, '$2');
  const target = targetOf(bare);
  if (target !== null) return target.user === admin.user ? standInUrl(target) : value;
  const { password } = loginOf(admin.url);
  if (password === '') return value;
  if (password.length >= DISTINCT_LENGTH && value.includes(password)) return WITHHELD;
  if (bare === password && /PASS|PWD?$|SECRET/i.test(name)) return WITHHELD;
  // npm passes on the text of its script, and sudo its command line.
  const isQuoted = [password, encodeURIComponent(password)].some((text) =>
    [`${admin.user}:${text}@`, `password=${text}`, `pwd=${text}`].some((part) =>
      value.replaceAll(/['"]/g, '').toLowerCase().includes(part.toLowerCase()),
    ),
  );
  return isQuoted ? WITHHELD : value;
}

function targetOf(text: string): ConnectionTarget | null {
  try {
    return parseTarget(text);
  } catch {
    return null;
  }
}

/** Empty unless it is a regular file that can be read. A pipe, such as `<(vault read …)`, could block. */
function secretIn(file: string): string {
  try {
    return isFile(file) ? textOf(file).trim() : '';
  } catch {
    return '';
  }
}
