import type { Program } from '../process/unprivileged.js';

/** A server that Maven Central has. */
export interface MavenProject {
  /** The name of its folder in the cache. */
  readonly name: string;
  /** Its name in messages. */
  readonly title: string;
  readonly version: string;
  readonly dependencies: readonly (readonly [group: string, artifact: string, version: string])[];
}

const plugin = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0';

/** A project for Maven that depends on the server. */
export function pomOf({ name, version: own, dependencies }: MavenProject): string {
  const elements = dependencies.map(
    ([group, artifact, version]) =>
      `    <dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></dependency>`,
  );
  return [
    '<project xmlns="http://maven.apache.org/POM/4.0.0">',
    '  <modelVersion>4.0.0</modelVersion>',
    `  <groupId>strandline</groupId><artifactId>${name}</artifactId><version>${own}</version>`,
    '  <dependencies>',
    ...elements,
    '  </dependencies>',
    '</project>',
    '',
  ].join('\n');
}

/** A run of Maven that copies the jars of a project. What it downloads for that stays in `repository`. */
export function copyJars(
  maven: string,
  { pom, repository, jars }: { readonly pom: string; readonly repository: string; readonly jars: string },
): Program {
  const options = [
    `-Dmaven.repo.local=${repository}`,
    `-DoutputDirectory=${jars}`,
    '-DincludeScope=runtime',
    '-Dstyle.color=never',
  ];
  // Not interactive; what is damaged on the way is not taken.
  const manner = ['--batch-mode', '--quiet', '--strict-checksums'];
  return { file: maven, args: [...manner, '--file', pom, ...options, `${plugin}:copy-dependencies`] };
}
