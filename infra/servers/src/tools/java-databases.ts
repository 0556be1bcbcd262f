import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { mavenJars } from '../origins/maven-jars.js';
import type { MavenProject } from '../origins/maven-pom.js';
import { runProgram } from '../process/run-program.js';
import { findJava } from './java.js';
import type { Tool } from './tool.js';

const LIBRARIES: MavenProject = {
  name: 'java-databases',
  title: 'the JDBC drivers, Spring and Hibernate, set',
  // It names the folder in the cache, so raise it with each change of the list.
  version: '2',
  dependencies: [
    ['org.postgresql', 'postgresql', '42.7.15'],
    ['com.mysql', 'mysql-connector-j', '26.10.0'],
    ['org.mariadb.jdbc', 'mariadb-java-client', '4.0.0'],
    ['org.springframework', 'spring-context', '7.1.1'],
    ['org.springframework', 'spring-orm', '7.1.1'],
    ['org.hibernate.orm', 'hibernate-core', '7.4.18.Final'],
    ['com.fasterxml.uuid', 'java-uuid-generator', '5.3.0'],
  ],
};

/** For programs that run for seconds, in which the optimizing compiler costs more than it saves. */
const SHORT_LIVED = ['-XX:-UsePerfData', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

/**
 * Compiles a Java file against the JDBC drivers of the three databases, Spring 7.1, Hibernate 7.4 and a UUID generator.
 * The classes are written beside it.
 *
 * @returns the program of the class that has the file's name
 * @throws ServerError `SERVER_UNAVAILABLE` without a JDK or the libraries, and the compiler's error for a faulty file.
 */
export async function buildJavaDatabaseProgram(source: string): Promise<Tool> {
  const remedy = 'Install a JDK 25 or newer, and Maven.';
  const { file, jars } = await localTool('JDK with JDBC drivers, Spring and Hibernate', remedy, async () => ({
    file: await javaWithCompiler(),
    jars: await mavenJars(LIBRARIES),
  }));
  const { dir, name } = path.parse(source);
  const classes = ['-cp', [dir, ...jars].join(path.delimiter)];
  const javac = ['-m', 'jdk.compiler/com.sun.tools.javac.Main', '--release', '25', '-proc:none'];
  await runProgram({ file, args: [...SHORT_LIVED, ...javac, ...classes, source] }, dir);
  return { env: {}, program: (args) => ({ file, args: [...SHORT_LIVED, ...classes, name, ...args] }) };
}

async function javaWithCompiler(): Promise<string> {
  const { file } = await findJava(25);
  const modules = await runProgram({ file, args: [...SHORT_LIVED, '--list-modules'] }, '/');
  if (!modules.includes('jdk.compiler')) throw new Error(`${file} is a runtime without a compiler`);
  return file;
}
