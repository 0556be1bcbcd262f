import { mavenJars } from '../origins/maven-jars.js';
import type { Program } from '../process/unprivileged.js';
import { findJava, type Java } from '../tools/java.js';
import { kafkaProject, oldestJava } from './kafka-pom.js';

/** To be installed where nothing else gives a Kafka. */
export const whatKafkaNeeds = `Java ${String(oldestJava)} or newer and Maven (on Debian openjdk-17-jre-headless and maven)`;

/**
 * Small and quick to start: what a broker of a test run does is over before a better compiler or collector would pay. A quiet
 * broker has a heap of 60 MB.
 */
const machine = [
  '-Xms64m',
  '-Xmx320m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:-UsePerfData', // a file in the machine's folder for temporary ones
  '-Djava.awt.headless=true',
];

/** The log is for people whose broker did not come up. */
const logging = {
  'org.slf4j.simpleLogger.defaultLogLevel': 'warn',
  'org.slf4j.simpleLogger.showThreadName': 'false',
  'org.slf4j.simpleLogger.showDateTime': 'true',
  'org.slf4j.simpleLogger.dateTimeFormat': 'HH:mm:ss.SSS',
};

/** Apache Kafka's programs, and the Java that runs them. */
export class KafkaJava {
  readonly #java: Java;
  readonly #classPath: string;
  readonly #options: readonly string[];

  /** @throws with the reason where there is no Java for it, or no way to its jars. */
  static async find(): Promise<KafkaJava> {
    const java = await findJava(oldestJava);
    return new KafkaJava(java, (await mavenJars(kafkaProject)).join(':'), machine);
  }

  private constructor(java: Java, classPath: string, options: readonly string[]) {
    this.#java = java;
    this.#classPath = classPath;
    this.#options = options;
  }

  /** Of the Java. */
  get version(): string {
    return this.#java.version;
  }

  /** The same with an option of its Java more. */
  with(option: string): KafkaJava {
    return new KafkaJava(this.#java, this.#classPath, [...this.#options, option]);
  }

  /** @param temporary a folder for the libraries that the program unpacks */
  program(mainClass: string, args: readonly string[], temporary: string): Program {
    const properties = { ...logging, 'java.io.tmpdir': temporary };
    const defined = Object.entries(properties).map(([name, value]) => `-D${name}=${value}`);
    return {
      file: this.#java.file,
      args: [...this.#options, ...defined, '-cp', this.#classPath, mainClass, ...args],
    };
  }

  /** Ends at once; it fails where the Java can't be run or the jars can't be read. */
  probe(): Program {
    return {
      file: this.#java.file,
      args: ['-XX:-UsePerfData', '-cp', this.#classPath, '--dry-run', 'kafka.Kafka'],
    };
  }
}
