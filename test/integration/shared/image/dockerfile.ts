/* The part of the Dockerfile syntax that our image uses. Anything else throws, so that no step goes untested by being ignored. */

export interface Instruction {
  /** In upper case. */
  readonly name: string;
  /** Such as `from` for `--from=build`. */
  readonly flags: Readonly<Record<string, string>>;
  readonly text: string;
}

/** The known instructions, with their flags. */
const FLAGS: Readonly<Record<string, readonly string[]>> = {
  CMD: [],
  COPY: ['from', 'chown'],
  ENTRYPOINT: [],
  ENV: [],
  EXPOSE: [],
  FROM: [],
  HEALTHCHECK: ['interval', 'timeout', 'start-period', 'retries'],
  RUN: [],
  STOPSIGNAL: [],
  USER: [],
  WORKDIR: [],
};

export function parseDockerfile(source: string): Instruction[] {
  if (/^#\s*(syntax|escape)\s*=/i.test(source)) throw unsupported('a parser directive');
  const lines = source
    .replaceAll(/^[ \t]*#.*\n/gm, '')
    .replaceAll(/\\\n/g, '')
    .split('\n');
  return lines.filter((line) => line.trim() !== '').map(instructionOf);
}

function instructionOf(line: string): Instruction {
  const [, word = '', options = '', text = ''] = /^\s*(\S+)\s*((?:--\S+\s+)*)(.*)$/.exec(line) ?? [];
  const name = word.toUpperCase();
  const known = FLAGS[name];
  if (known === undefined) throw unsupported(`the instruction ${name}`);
  const flags: Record<string, string> = {};
  for (const [, flag = '', value = ''] of options.matchAll(/--([^\s=]+)=?(\S*)/g)) {
    if (!known.includes(flag)) throw unsupported(`${name} --${flag}`);
    flags[flag] = value;
  }
  if (text.includes('<<')) throw unsupported('a here-document');
  return { name, flags, text: text.trim() };
}

/** The arguments of an instruction that is no command. */
export function wordsOf(text: string): string[] {
  if (/["'$*?[\\]/.test(text)) throw unsupported(`the quotes, variables or wildcards in ${text}`);
  return text.split(/\s+/);
}

/** A command in the exec form or in the shell form. */
export function commandOf(text: string): string[] {
  return text.startsWith('[') ? (JSON.parse(text) as string[]) : ['/bin/sh', '-c', text];
}

/** Returns whether a `.dockerignore` leaves out a path, given from the root of the context. */
export function ignoring(source: string): (file: string) => boolean {
  const lines = source.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  const patterns = lines.map((line) => {
    if (!/^(\*\*\/)?[\w./-]*(\*[\w./-]*)?$/.test(line)) throw unsupported(`the pattern ${line}`);
    const name = line.replace('**/', '').replaceAll('.', '\\.').replace('*', '[^/]*');
    return new RegExp(`${line.startsWith('**/') ? '(^|/)' : '^'}${name}(/|$)`);
  });
  return (file) => patterns.some((pattern) => pattern.test(file));
}

export function unsupported(what: string): Error {
  return new Error(`The tests cannot run ${what}. Add it to test/integration/shared/image.`);
}
