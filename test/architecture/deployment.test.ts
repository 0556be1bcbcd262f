import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { describe, expect, test } from 'vitest';
import { ignoring, parseDockerfile } from '../integration/shared/image/dockerfile.js';

const infra = path.resolve(import.meta.dirname, '..', '..', 'infra');
const read = (file: string): string => readFileSync(path.join(infra, file), 'utf8');

/** Seconds: the default `drainTimeout`, and what handlers get after their signal was aborted. */
const DRAIN = 30 + 5;

describe('the systemd unit', () => {
  const unit = read('systemd/strandline.service');
  const setting = (name: string): string[] =>
    [...unit.matchAll(new RegExp(`^${name}=(.*)$`, 'gm'))].map(([, value = '']) => value);

  test('restarts what a restart can help, and gives it the time to drain', () => {
    expect(setting('Restart')).toEqual(['on-failure']);
    expect(setting('RestartPreventExitStatus')).toEqual(['2']);
    expect(Number(setting('TimeoutStopSec')[0])).toBeGreaterThan(DRAIN);
  });

  test('sets a long comparison no deadline, and keeps its files out of memory', () => {
    expect(setting('Type')).toEqual(['exec']);
    expect([...setting('WatchdogSec'), ...setting('RuntimeMaxSec')]).toEqual([]);
    expect(setting('Environment')).toContain('TMPDIR=/var/tmp');
  });

  test('finds any config in its folder', () => {
    expect(setting('Environment')).toContain('STRANDLINE_CONFIG=/etc/strandline');
  });

  test('takes secrets from a file of its own, and runs as nobody in particular', () => {
    expect(setting('EnvironmentFile')).toEqual(['-/etc/strandline/strandline.env']);
    expect(setting('PrivateTmp')).toEqual(['yes']);
    expect(setting('DynamicUser')).toEqual(['yes']);
    expect(setting('NoNewPrivileges')).toEqual(['yes']);
  });
});

describe('the container image', () => {
  const lines = read('container/Dockerfile').split('\n');
  const last = lines.slice(lines.findLastIndex((line) => line.startsWith('FROM')));

  test('runs as a user that is not root, and ends when it is told to', () => {
    expect(last).toContain('USER node');
    expect(last).toContain('STOPSIGNAL SIGTERM');
    expect(last.find((line) => line.startsWith('ENTRYPOINT'))).toMatch(/^ENTRYPOINT \["node", /);
  });

  test('is built without the secrets that lie about', () => {
    const isIgnored = ignoring(read('container/Dockerfile.dockerignore'));
    const files = ['.env', 'examples/orders/.env.strandline', 'infra/prod.env', 'infra/release/package.json'];
    expect(files.filter((file) => !isIgnored(file))).toEqual(['infra/release/package.json']);
  });

  test('finds any config in /config', () => {
    expect(last.join('\n')).toMatch(/^ENV .*\bSTRANDLINE_CONFIG=\/config /m);
  });

  test('has only steps that the test of the image can run', () => {
    const source = read('container/Dockerfile');
    expect(parseDockerfile(source).at(-1)).toMatchObject({ name: 'CMD' });
    expect(() => parseDockerfile(`${source}VOLUME /tmp`)).toThrow('the instruction VOLUME');
    expect(() => parseDockerfile(`${source}COPY --link a b`)).toThrow('COPY --link');
  });

  test('is built for amd64 and arm64 by the workflows', () => {
    const platforms = ['linux/amd64', 'linux/arm64'];
    const push = jobOf('release', 'image').steps.find(({ id }) => id === 'push');
    expect(push?.with).toMatchObject({ file: 'infra/container/Dockerfile', platforms: platforms.join() });
    expect(jobOf('ci', 'image').strategy?.matrix.include.map(({ platform }) => platform)).toEqual(platforms);
  });

  test('has a health check that asks where the process listens, and restarts nothing that answers', () => {
    expect(last.join('\n')).toMatch(/HEALTHCHECK [^]*"health", "--probe", "livez"\]/);
    expect(last.join('\n')).toContain('STRANDLINE_ADMIN=0.0.0.0:9464');
    expect(last).toContain('EXPOSE 9464');
  });
});

describe('the Kubernetes manifest', () => {
  const [deployment, budget, service, job] = parseAllDocuments(read('kubernetes/strandline.yaml')).map(
    (document) => document.toJS() as Manifest,
  );
  const pod = deployment?.spec.template?.spec;
  const [container] = pod?.containers ?? [];

  const setupPod = job?.spec.template?.spec;
  const [setup] = setupPod?.containers ?? [];

  test('names the image that the release pushes', () => {
    const { version } = JSON.parse(read('../package.json')) as { version: string };
    const name = 'ghcr.io/OWNER/REPOSITORY';
    expect([container?.image, setup?.image]).toEqual([`${name}:${version}`, `${name}:${version}`]);
    const { steps } = jobOf('release', 'image');
    const scripts = steps.map(({ run }) => run).join('\n');
    expect(scripts).toContain('IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}');
    expect(scripts).toContain(`sed "s|${name}|$IMAGE|" infra/kubernetes/strandline.yaml`);
    expect(steps.find(({ id }) => id === 'names')?.with).toEqual({
      images: '${{ env.IMAGE }}',
      tags: 'type=semver,pattern={{version}}',
    });
  });

  test('serves the console of the replicas, which also start with a secret that has no token', () => {
    expect(service).toMatchObject({
      kind: 'Service',
      spec: { ports: [{ port: 9464, targetPort: 'admin' }] },
    });
    expect(service?.spec.selector).toEqual(deployment?.spec.selector?.matchLabels);
    const name = 'STRANDLINE_ADMIN_TOKEN';
    expect(container?.env).toEqual([
      { name, valueFrom: { secretKeyRef: { name: 'strandline', key: name, optional: true } } },
    ]);
  });

  test('sets the database up with the same config and rights, and gives the administrator to that Job alone', () => {
    expect(job?.kind).toBe('Job');
    expect(job?.spec.template?.metadata.labels).not.toMatchObject(service?.spec.selector ?? {});
    expect(setupPod).toMatchObject({ securityContext: pod?.securityContext, volumes: pod?.volumes });
    const { envFrom, volumeMounts, securityContext } = container ?? {};
    expect(setup).toMatchObject({ envFrom, volumeMounts, securityContext });
    const name = 'ADMINISTRATOR_URL';
    expect(setup?.args).toEqual(['setup', '--url', `$(${name})`]);
    expect(setup?.env).toEqual([
      { name, valueFrom: { secretKeyRef: { name: 'strandline-setup', key: name } } },
    ]);
    expect(JSON.stringify(deployment)).not.toContain('strandline-setup');
  });

  test('has an owner and a standby, one of which stays', () => {
    expect(deployment?.kind).toBe('Deployment');
    expect(deployment?.spec.replicas).toBe(2);
    expect(budget).toMatchObject({ kind: 'PodDisruptionBudget', spec: { minAvailable: 1 } });
    expect(budget?.spec.selector).toEqual(deployment?.spec.selector);
    expect(deployment?.spec.template?.metadata.labels).toEqual(deployment?.spec.selector?.matchLabels);
  });

  test('restarts what does not answer, and not what only stands still', () => {
    expect(container?.livenessProbe).toMatchObject({ httpGet: { path: '/livez', port: 'admin' } });
    expect(container?.readinessProbe).toMatchObject({ httpGet: { path: '/readyz', port: 'admin' } });
    expect(container?.ports).toEqual([{ name: 'admin', containerPort: 9464 }]);
  });

  test('lets a start compare the outbox for an hour', () => {
    expect(container?.startupProbe).toMatchObject({ httpGet: { path: '/livez', port: 'admin' } });
    expect(deployment?.spec.progressDeadlineSeconds).toBeGreaterThan(3_600);
  });

  test('gives it the time to drain, and no rights', () => {
    expect(pod?.terminationGracePeriodSeconds).toBeGreaterThan(DRAIN);
    expect(pod?.securityContext).toMatchObject({ runAsNonRoot: true });
    expect(container?.securityContext).toEqual({
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    });
  });

  test('has a writable /tmp for verify and repair', () => {
    expect(container?.volumeMounts).toContainEqual({ name: 'tmp', mountPath: '/tmp' });
    expect(pod?.volumes).toContainEqual({ name: 'tmp', emptyDir: {} });
  });
});

test.each(['ci', 'long-suite'])('the container of the workflow %s lets git read the checkout', (name) => {
  const commands = jobOf(name, name).steps.flatMap(({ run }) => run ?? []);
  expect(commands[0]).toBe('git config --system --add safe.directory "$GITHUB_WORKSPACE"');
});

function jobOf(workflow: string, name: string): Job {
  const { jobs } = parse(read(`../.github/workflows/${workflow}.yml`)) as { jobs: Record<string, Job> };
  return jobs[name] ?? expect.fail(`${workflow}.yml has no job ${name}.`);
}

interface Job {
  readonly strategy?: { readonly matrix: { readonly include: readonly { readonly platform: string }[] } };
  readonly steps: readonly { readonly id?: string; readonly run?: string; readonly with?: object }[];
}

interface Manifest {
  readonly kind: string;
  readonly spec: {
    readonly replicas?: number;
    readonly progressDeadlineSeconds?: number;
    readonly selector?: { readonly matchLabels: object };
    readonly template?: {
      readonly metadata: { readonly labels: object };
      readonly spec: {
        readonly terminationGracePeriodSeconds: number;
        readonly securityContext: object;
        readonly volumes: unknown;
        readonly containers: readonly {
          readonly image: string;
          readonly args?: unknown;
          readonly env: unknown;
          readonly envFrom: unknown;
          readonly ports: unknown;
          readonly volumeMounts: unknown;
          readonly securityContext: unknown;
          readonly startupProbe: unknown;
          readonly livenessProbe: unknown;
          readonly readinessProbe: unknown;
        }[];
      };
    };
  };
}
