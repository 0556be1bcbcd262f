import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

interface Container {
  readonly Image: string;
  readonly Cmd: string[];
  readonly Env: string[];
  readonly HostConfig: { PortBindings: Record<string, [{ HostIp?: string; HostPort: string }]> };
  state: 'stopped' | 'running' | 'removed';
}

type Answer = readonly [status: number, body?: object];

/** The part of the Docker Engine API that testcontainers calls. It has every image, and its containers run no program. */
export class EngineStandIn {
  readonly images: string[] = [];
  readonly containers: Container[] = [];
  /** `exit` ends a container once it has been seen running. */
  fault: 'no creation' | 'port taken' | 'exit' | undefined;
  readonly #http: Server = createServer((request, response) => {
    void text(request).then((sent) => {
      const url = new URL(request.url ?? '', 'http://engine');
      const [status, body] = this.#answer(url, sent);
      response.writeHead(status);
      if (body !== undefined) response.write(Buffer.isBuffer(body) ? body : JSON.stringify(body));
      if (url.searchParams.get('follow') !== 'true') response.end();
    });
  });

  /** Resolves with the value for `DOCKER_HOST`. */
  async listen(): Promise<string> {
    await once(this.#http.listen(0, '127.0.0.1'), 'listening');
    return `tcp://127.0.0.1:${String((this.#http.address() as AddressInfo).port)}`;
  }

  reset(): void {
    this.images.length = 0;
    this.containers.length = 0;
    this.fault = undefined;
  }

  close(): void {
    this.#http.closeAllConnections();
    this.#http.close();
  }

  #answer({ pathname, searchParams }: URL, sent: string): Answer {
    const image = /\/images\/(.+)\/json/.exec(pathname)?.[1];
    if (image !== undefined) this.images.push(decodeURIComponent(image));
    const [, id, action = 'remove'] = /\/containers\/(\w+)(?:\/(\w+))?/.exec(pathname) ?? [];
    if (id === undefined) return [200, {}];
    if (id === 'json') return [200, []];
    if (id === 'create') {
      const count = this.containers.push({ ...(JSON.parse(sent) as Container), state: 'stopped' });
      if (this.fault === 'no creation') return [500, { message: 'no containers here' }];
      return [201, { Id: String(count - 1) }];
    }
    const container = this.containers[Number(id)];
    if (container === undefined || container.state === 'removed') return [404, {}];
    return this.#act(container, action, searchParams);
  }

  #act(container: Container, action: string, query: URLSearchParams): Answer {
    const Running = container.state === 'running';
    switch (action) {
      case 'start':
        if (this.fault === 'port taken') return [500, { message: 'port is already allocated' }];
        container.state = 'running';
        return [Running ? 304 : 204];
      case 'kill':
        if (query.get('signal') === 'SIGKILL') container.state = 'stopped';
        return Running ? [204] : [409, { message: 'container is not running' }];
      case 'remove':
        if (Running && query.get('force') !== 'true') return [409, { message: 'container is running' }];
        container.state = 'removed';
        return [204];
      case 'logs':
        return [200, Buffer.concat(['starting\n', 'bad setting\n'].map(logFrame))];
      case 'json': {
        if (this.fault === 'exit') container.state = 'stopped';
        const { HostConfig } = container;
        const bound = Object.entries(Running ? HostConfig.PortBindings : {});
        const Ports = Object.fromEntries(bound.map(([port, [to]]) => [port, [{ HostIp: '0.0.0.0', ...to }]]));
        const State = { Running, ExitCode: Running ? 0 : 1 };
        return [200, { State, HostConfig, Config: {}, NetworkSettings: { Ports, Networks: {} } }];
      }
      default:
        return [404, {}];
    }
  }
}

function logFrame(line: string): Buffer {
  return Buffer.concat([Buffer.from([2, 0, 0, 0, 0, 0, 0, line.length]), Buffer.from(line)]);
}
