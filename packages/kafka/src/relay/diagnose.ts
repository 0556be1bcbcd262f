import { answerOf, fail, findingsOf, pass, warn, type Check, type Finding } from '@strandline/core';
import { collectFacts, type ClusterFacts, type TopicFacts } from './collect-facts.js';
import type { ValidOptions } from './options.js';

interface Topic extends TopicFacts {
  readonly options: ValidOptions;
}

const SAFE_REPLICAS = 3;
const SAFE_IN_SYNC = 2;

/** Checks that the brokers are reachable, and that acknowledged records are durable. Publishes nothing. */
export async function diagnose(options: ValidOptions, signal: AbortSignal): Promise<readonly Finding[]> {
  const topic = typeof options.topic === 'string' ? options.topic : null;
  const facts = await collectFacts(options.cluster, topic);
  signal.throwIfAborted();
  const found = 'failure' in facts ? null : facts.topic;
  return [
    ...findingsOf(CLUSTER_CHECKS, facts),
    ...findingsOf(OPTION_CHECKS, options),
    ...(found === null ? [] : findingsOf(TOPIC_CHECKS, { ...found, options })),
  ];
}

const CLUSTER_CHECKS: readonly Check<ClusterFacts | { readonly failure: string; readonly remedy: string }>[] =
  [
    {
      /** A broker answers and accepts the credentials. */
      check: 'relay-reachable',
      why: 'While no broker is reachable, events wait and the log is not read.',
      judge: (facts) =>
        'failure' in facts
          ? fail(facts.failure, facts.remedy)
          : pass(
              `cluster ${facts.clusterId ?? 'without an id'} with ${String(facts.brokers)} brokers is reachable`,
            ),
    },
  ];

const OPTION_CHECKS: readonly Check<ValidOptions>[] = [
  {
    /** Traffic is encrypted, or stays on this host. */
    check: 'relay-encrypted',
    why: 'Without TLS, anyone on the network path can read events and passwords.',
    judge: ({ cluster: { tls, brokers, sasl } }) => {
      if (tls !== null) {
        return tls.rejectUnauthorized === false
          ? warn(
              'encrypted, but any certificate is accepted',
              'Remove rejectUnauthorized, and set tls.ca to the CA that signed the certificate.',
            )
          : pass('encrypted');
      }
      if (brokers.every(({ host }) => /^(localhost|127\..*|::1)$/.test(host)))
        return pass('the brokers are on this host');
      const plain = sasl === null || sasl.mechanism.startsWith('SCRAM') ? '' : ', the password included';
      return warn(
        `nothing is encrypted${plain}`,
        "Set tls: true in the relay's options, and use the port of the brokers' TLS listener.",
      );
    },
  },
  {
    /** The topic is known in advance. If a function chooses it, this is reported in place of the checks of the topic. */
    check: 'relay-rule',
    why: 'An event fails if its topic does not exist.',
    judge: ({ topic }) =>
      typeof topic === 'string' ? null : pass('the topic depends on the event, so topics were not checked'),
  },
];

const TOPIC_CHECKS: readonly Check<Topic>[] = [
  {
    /** The topic exists. */
    check: 'relay-topic',
    why: 'The relay does not create topics.',
    judge: ({ topic, view }) =>
      view === null
        ? fail(
            `${topic} does not exist, or this user may not see it`,
            `kafka-topics.sh --create --topic ${topic} --partitions 12 --replication-factor 3 --config min.insync.replicas=2`,
          )
        : pass(`${topic} has ${String(view.partitions.length)} partitions`),
  },
  {
    /** The user may write to the topic. */
    check: 'relay-privilege',
    why: 'Without the WRITE permission, the broker rejects events.',
    judge: ({ topic, view, writable }) => {
      if (view === null) return null;
      return writable
        ? pass(`this user may write to ${topic}`)
        : fail(
            `this user may not write to ${topic}`,
            'Grant the user WRITE and DESCRIBE (kafka-acls.sh --producer).',
          );
    },
  },
  {
    /** The topic has three replicas and needs two acknowledgements, so it tolerates one broker outage. */
    check: 'relay-replicas',
    why: 'Acknowledged events are lost if every broker that holds them is lost, and the database may have released its log by then.',
    judge: ({ topic, view, settings }) => {
      if (view === null) return null;
      const { minInSync } = answerOf(settings);
      const replicas = Math.min(...view.partitions.map((partition) => partition.replicas.length));
      const found = `${topic} has ${String(replicas)} replicas, of which ${String(minInSync)} must acknowledge`;
      if (minInSync > replicas) {
        return fail(
          found,
          `kafka-configs.sh --alter --topic ${topic} --add-config min.insync.replicas=${String(replicas)}`,
        );
      }
      if (replicas >= SAFE_REPLICAS && minInSync >= SAFE_IN_SYNC && minInSync < replicas) return pass(found);
      return minInSync === replicas && replicas > 1
        ? warn(
            `${found}: writes fail when one replica is down`,
            'Use one more replica than min.insync.replicas.',
          )
        : warn(
            found,
            `Use ${String(SAFE_REPLICAS)} replicas (kafka-reassign-partitions.sh) and min.insync.replicas=${String(SAFE_IN_SYNC)}.`,
          );
    },
  },
  {
    /** The topic accepts the largest batch that the relay sends. */
    check: 'relay-message-size',
    why: "An event above the topic's size limit fails permanently.",
    judge: ({ topic, view, settings, options: { maxBatch } }) => {
      if (view === null) return null;
      const { maxMessageBytes } = answerOf(settings);
      const found = `${topic} accepts batches of ${String(maxMessageBytes)} bytes, and the relay sends up to ${String(maxBatch.bytes)}`;
      return maxMessageBytes < maxBatch.bytes
        ? warn(
            found,
            `Set maxBatch: { bytes: ${String(maxMessageBytes)} } in the relay's options to avoid rejected batches.`,
          )
        : pass(found);
    },
  },
];
