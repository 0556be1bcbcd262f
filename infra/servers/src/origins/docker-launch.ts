/** The use of testcontainers. The library is slow to load, so this file is imported only once an engine has answered. */
import {
  GenericContainer,
  ImageName,
  StartupCheckStrategy,
  getContainerRuntimeClient,
  type StartupStatus,
} from 'testcontainers';

export interface ContainerSpec {
  readonly image: string;
  readonly containerPort: number;
  /** On the host; a free one by default. It is fixed, for a server that is restarted must come back there. */
  readonly port?: number | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  readonly command: readonly string[];
  /** Publishes the port on every interface, because another container cannot reach the machine's loopback. */
  readonly servesContainers?: boolean;
}

/** The slice of dockerode that is used here. */
export interface EngineContainer {
  start(): Promise<unknown>;
  kill(options: { signal: string }): Promise<unknown>;
  inspect(): Promise<{ State: { Running: boolean; ExitCode: number } }>;
  logs(options: { follow: false; stdout: true; stderr: true; tail: number }): Promise<Buffer>;
  remove(options: { force: true; v: true }): Promise<unknown>;
}

export interface LaunchedContainer {
  readonly engine: EngineContainer;
  readonly host: string;
  /** Why the container, which exists, did not start. */
  readonly failure: unknown;
}

const loopback = '127.0.0.1';

export async function pull(image: string): Promise<void> {
  await (await getContainerRuntimeClient()).image.pull(ImageName.fromString(image));
}

/** The address of published ports. `localhost` would also stand for ::1, where they are not published. */
export async function engineHost(): Promise<string> {
  const { host } = (await getContainerRuntimeClient()).info.containerRuntime;
  return host === 'localhost' ? loopback : host;
}

/** Creates and starts a container. Throws only if none was created, as when the image cannot be pulled. */
export async function launchContainer(spec: ContainerSpec, port: number): Promise<LaunchedContainer> {
  const host = await engineHost();
  const container = new ServerContainer(spec, port, host === loopback && spec.servesContainers !== true);
  const failure = await container.start().then(
    () => undefined,
    (error: unknown) => error,
  );
  if (container.id === undefined) throw failure;
  return { engine: (await getContainerRuntimeClient()).container.getById(container.id), host, failure };
}

class ServerContainer extends GenericContainer {
  id: string | undefined;

  constructor(spec: ContainerSpec, port: number, isLoopbackOnly: boolean) {
    super(spec.image);
    this.withExposedPorts({ container: spec.containerPort, host: port })
      .withEnvironment({ ...spec.environment })
      .withCommand([...spec.command])
      // By which a replica in a container reaches its source, that is published on the machine.
      .withExtraHosts([{ host: 'host.docker.internal', ipAddress: 'host-gateway' }])
      .withWaitStrategy(new NoWait());
    // testcontainers has no option for this, and Kafka and the Pub/Sub emulator have no password.
    if (isLoopbackOnly) {
      this.hostConfig.PortBindings = {
        [`${String(spec.containerPort)}/tcp`]: [{ HostIp: loopback, HostPort: String(port) }],
      };
    }
  }

  protected override containerCreated(id: string): Promise<void> {
    this.id = id;
    return Promise.resolve();
  }
}

/**
 * `untilReady` asks the server itself. When a wait of testcontainers fails, it removes the container with the log that
 * says why. The temporary servers with which the database images set themselves up do not listen on the published port.
 */
class NoWait extends StartupCheckStrategy {
  checkStartupState(): Promise<StartupStatus> {
    return Promise.resolve('SUCCESS');
  }
}
