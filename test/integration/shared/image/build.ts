import { bubblewrap, writeNodeImage } from '@strandline/servers';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import {
  commandOf,
  ignoring,
  parseDockerfile,
  unsupported,
  wordsOf,
  type Instruction,
} from './dockerfile.js';
import { accountOf, HAS_OWNERS, startIn, type Volume } from './sandbox.js';

/** The files and settings of an image, or of a stage of its build. */
export interface Stage {
  root: string;
  user: string;
  directory: string;
  env: Readonly<Record<string, string>>;
  entrypoint: readonly string[];
  command: readonly string[];
  healthcheck: readonly string[] | null;
  stopSignal: string;
}

export interface Build {
  readonly dockerfile: string;
  readonly context: string;
  /** Receives the root file system of each stage. It must be outside the context. */
  readonly folder: string;
  /** What `FROM` may name, apart from Node's image and the earlier stages. */
  readonly images?: Readonly<Record<string, Stage>>;
}

/** The settings of Node's image. Its entry point only runs its arguments. */
const NODE_IMAGE: Omit<Stage, 'root'> = {
  user: 'root',
  directory: '/',
  env: { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' },
  entrypoint: [],
  command: ['node'],
  healthcheck: null,
  stopSignal: 'SIGTERM',
};

/** Runs the instructions of a Dockerfile, and returns its last stage. */
export async function runDockerfile(build: Build): Promise<Stage> {
  const stages = new Map(Object.entries(build.images ?? {}));
  let stage: Stage | undefined;
  for (const instruction of parseDockerfile(readFileSync(build.dockerfile, 'utf8'))) {
    if (instruction.name === 'FROM') {
      const [image = '', , name] = wordsOf(instruction.text);
      stage = await stageFrom(image, stages.get(image), mkdtempSync(path.join(build.folder, 'stage-')));
      if (name !== undefined) stages.set(name, stage);
    } else if (stage === undefined) throw unsupported(`${instruction.name} before FROM`);
    else if (instruction.name === 'COPY') copy(instruction, stage, stages, build);
    else if (instruction.name === 'RUN') await run(instruction.text, stage);
    else Object.assign(stage, settingsOf(instruction, stage));
    // As WORKDIR does.
    mkdirSync(path.join(stage.root, stage.directory), { recursive: true });
  }
  if (stage === undefined) throw new Error(`${build.dockerfile} has no FROM.`);
  return stage;
}

async function stageFrom(image: string, earlier: Stage | undefined, folder: string): Promise<Stage> {
  const root = path.join(folder, 'root');
  if (earlier !== undefined) {
    // Unlike `cpSync`, it keeps the owners.
    execFileSync('cp', ['--archive', earlier.root, root]);
    return { ...earlier, root };
  }
  const [, major, suite] = /^node:(\d+)-(\w+)-slim$/.exec(image) ?? [];
  if (major === undefined || suite === undefined) throw unsupported(`the base image ${image}`);
  await writeNodeImage(major, suite, root);
  return { ...NODE_IMAGE, root };
}

function settingsOf({ name, text }: Instruction, stage: Stage): Partial<Stage> {
  switch (name) {
    case 'ENV': {
      const variables = wordsOf(text).map((word): [string, string] => {
        const [, variable, value = ''] = /^(\w+)=(.*)$/.exec(word) ?? [];
        if (variable === undefined) throw unsupported(`ENV ${text}`);
        return [variable, value];
      });
      return { env: { ...stage.env, ...Object.fromEntries(variables) } };
    }
    case 'WORKDIR':
      return { directory: path.resolve(stage.directory, wordsOf(text).join(' ')) };
    case 'USER':
      return { user: text };
    case 'ENTRYPOINT':
      // It resets the command of the base image. We always write CMD after it.
      return { entrypoint: commandOf(text), command: [] };
    case 'CMD':
      return { command: commandOf(text) };
    case 'HEALTHCHECK':
      return { healthcheck: commandOf(text.replace(/^CMD\s+/, '')) };
    case 'STOPSIGNAL':
      return { stopSignal: text };
    case 'EXPOSE':
      // It only documents a port.
      return {};
    default:
      throw unsupported(`the instruction ${name}`);
  }
}

function copy({ flags, text }: Instruction, stage: Stage, stages: Map<string, Stage>, build: Build): void {
  const [source = '', target, ...more] = wordsOf(text);
  const base = flags['from'] === undefined ? build.context : stages.get(flags['from'])?.root;
  if (base === undefined || target === undefined || more.length > 0) throw unsupported(`COPY ${text}`);
  const ignoreFile = `${build.dockerfile}.dockerignore`;
  const isIgnored = ignoring(
    base === build.context && existsSync(ignoreFile) ? readFileSync(ignoreFile, 'utf8') : '',
  );
  const from = path.join(base, source);
  const name = statSync(from).isFile() && /(^\.|\/)$/.test(target) ? path.basename(from) : '';
  const to = path.join(stage.root, path.resolve(stage.directory, target), name);
  const filter = (file: string): boolean => !isIgnored(path.relative(base, file));
  cpSync(from, to, { recursive: true, verbatimSymlinks: true, filter });
  if (flags['chown'] === undefined || !HAS_OWNERS) return;
  const [user = '', group = user] = flags['chown'].split(':');
  const owner = `${String(accountOf(stage.root, user).uid)}:${String(accountOf(stage.root, group).gid)}`;
  execFileSync('chown', ['--recursive', '--no-dereference', owner, to]);
}

async function run(text: string, stage: Stage): Promise<void> {
  const { env, volumes } = registryAccess();
  const sandbox = { ...stage, bubblewrap: await bubblewrap(), isWritable: true, volumes };
  const step = startIn({ ...sandbox, env: { ...env, ...stage.env } }, commandOf(text));
  if ((await step.exitCode()) !== 0) throw new Error(`RUN ${text} failed:\n${step.stdout}${step.stderr}`);
}

/** A step reaches npm's registry as this machine does, which may take a mirror, a proxy or a certificate authority. */
function registryAccess(): { readonly env: Record<string, string>; readonly volumes: Volume[] } {
  const proxies = Object.entries(process.env).filter(([name]) => /^(https?|no)_proxy$/i.test(name));
  const env = {
    ...(Object.fromEntries(proxies) as Record<string, string>),
    npm_config_registry: execFileSync('npm', ['config', 'get', 'registry'], { cwd: '/' }).toString().trim(),
    TURBO_TELEMETRY_DISABLED: '1',
  };
  const source = process.env['NODE_EXTRA_CA_CERTS'];
  if (source === undefined) return { env, volumes: [] };
  // A mount point below /dev leaves nothing in the image.
  const target = '/dev/authorities.pem';
  return { env: { ...env, NODE_EXTRA_CA_CERTS: target }, volumes: [{ source, target, readOnly: true }] };
}
