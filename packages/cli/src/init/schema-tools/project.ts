import { globSync } from 'node:fs';
import path from 'node:path';
import { readTextFile } from '@strandline/core/files';
import { isFile } from '../../config/find-config.js';
import type { Project } from './tool.js';

const PYTHON_MANIFESTS = ['pyproject.toml', 'requirements.txt', 'requirements.in', 'Pipfile'];

/** Only reads. A file that it cannot read or parse shows no tool, and does not stop `init`. */
export function projectIn(directory: string): Project {
  const textOf = (...files: readonly string[]): string =>
    files.map((file) => textOrEmpty(path.join(directory, file))).join('\n');
  const manifest = jsonOf(textOf('package.json'));
  const listed: Record<string, unknown> = { ...manifest.devDependencies, ...manifest.dependencies };
  // The words of a requirement such as `Django[argon2]>=5.2` or `sqlalchemy = "^2.0"`, without comments.
  const required = new Set(
    textOf(...PYTHON_MANIFESTS)
      .toLowerCase()
      .replaceAll(/#.*/g, '')
      .match(/(?<=^\s*|["'])[\w.-]+(?=\s*(?:$|["'[=<>~!;@(]))/gm),
  );
  return {
    textOf,
    find: (...patterns) => globSync(patterns, { cwd: directory, exclude: ['**/node_modules'] }),
    has: ({ packages = [], files = [] }) =>
      packages.some((name) => Object.hasOwn(listed, name) || required.has(name)) ||
      files.some((file) => isFile(path.join(directory, file))),
    majorVersionOf(name) {
      const version = jsonOf(textOf(`node_modules/${name}/package.json`)).version ?? listed[name];
      const major = typeof version === 'string' ? /\d+(?=\.)/.exec(version)?.[0] : undefined;
      return major === undefined ? null : Number(major);
    },
  };
}

interface Manifest {
  readonly version?: unknown;
  readonly dependencies?: object;
  readonly devDependencies?: object;
}

function jsonOf(text: string): Manifest {
  try {
    return (JSON.parse(text) as Manifest | null) ?? {};
  } catch {
    return {};
  }
}

function textOrEmpty(file: string): string {
  try {
    return readTextFile(file);
  } catch {
    return '';
  }
}
