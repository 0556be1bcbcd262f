import type { MavenProject } from '../origins/maven-pom.js';

/** Of the jars, and the tag of the image. Brokers of this one need Java 17 or newer. */
export const kafkaVersion = '4.1.1';
export const oldestJava = 17;

/** The broker and its logger, which writes to where the process writes. Its tools for operators are three times as large. */
export const kafkaProject: MavenProject = {
  name: 'kafka',
  title: 'Apache Kafka',
  version: kafkaVersion,
  dependencies: [
    ['org.apache.kafka', 'kafka_2.13', kafkaVersion],
    ['org.slf4j', 'slf4j-simple', '1.7.36'],
  ],
};
