import type { Finding } from '@strandline/core';
import { templatesOf } from '../shared/address.js';
import { fail, listed, pass, warn, warnings } from '../shared/findings.js';
import type { ValidOptions } from './options.js';

/** As the management API describes it. */
export interface Binding {
  readonly destination: string;
  readonly destination_type: string;
  readonly routing_key: string;
}

/** Exchanges that choose a queue by the broker's state, or by chance. */
const UNSTABLE = /^x-(consistent-hash|modulus-hash|(local-)?random)$/;

const RECIPE =
  'Set partitions, and bind one queue for each partition to a direct exchange (docs/guides/brokers.md).';

/** Judges whether the exchange takes each key to one queue, and always to the same. */
export function judgeBindings(
  options: ValidOptions,
  type: string,
  bindings: readonly Binding[],
  isBefore43: boolean,
): Finding[] {
  const { exchange, routingKey, partitions } = options;
  if (bindings.length === 0)
    return [
      fail('routing', `the exchange ${exchange} has no binding`, `Bind a durable queue to ${exchange}.`),
    ];
  const found = `bindings of the ${type} exchange ${exchange}: ${String(bindings.length)}`;
  // From 4.3, it sorts its queues before it chooses one.
  if (type === 'x-modulus-hash' && !isBefore43)
    return [
      typeof routingKey === 'string' && routingKey.includes('${type}')
        ? warn(
            'routing',
            `${found}; the types of one key reach different queues`,
            'Leave ${type} out of routingKey.',
          )
        : pass('routing', `${found}; each key keeps its queue until a binding changes`),
    ];
  if (UNSTABLE.test(type))
    return [
      warn(
        'routing',
        `${found}; keys can move to another queue when the broker restarts or a queue is recreated`,
        RECIPE,
      ),
    ];
  if (typeof routingKey !== 'string') return [pass('routing', found)];
  if (type === 'direct' && routingKey.includes('${key}'))
    return [
      warn(
        'routing',
        `${found}; each event key would need its own`,
        `${RECIPE} Leave \${key} out of routingKey.`,
      ),
    ];
  if (partitions !== undefined)
    return judgePartitions(templatesOf(routingKey, partitions), type, bindings, found);
  if (
    type === 'direct' &&
    !routingKey.includes('${') &&
    !bindings.some((one) => one.routing_key === routingKey)
  )
    return [
      fail(
        'routing',
        `${found}; none has the routing key ${routingKey}`,
        "Set routingKey to the key of a binding, or to '${type}' with a binding for each type.",
      ),
    ];
  return [pass('routing', found)];
}

function judgePartitions(
  templates: readonly string[],
  type: string,
  bindings: readonly Binding[],
  found: string,
): Finding[] {
  const remedy = `Bind one queue for each routing key from ${templates[0] ?? ''} to ${templates.at(-1) ?? ''}, or correct partitions.`;
  if (type !== 'direct' && type !== 'topic')
    return [warn('routing', `${found}; it ignores the routing key, and so the partitions`, RECIPE)];
  const queuesOf = templates.map(
    (template) =>
      new Set(bindings.flatMap((one) => (mayMatch(type, one.routing_key, template) ? one.destination : []))),
  );
  const having = (test: (count: number) => boolean): number[] =>
    queuesOf.flatMap(({ size }, partition) => (test(size) ? partition : []));
  const unbound = having((count) => count === 0);
  if (unbound.length > 0)
    return [fail('routing', `${found}; partitions without one: ${listed(unbound)}`, remedy)];
  const idle = bindings
    .map(({ destination }) => destination)
    .filter((name) => !queuesOf.some((set) => set.has(name)));
  return warnings('routing', `${found}; each partition reaches one queue`, [
    [
      having((count) => count > 1),
      'partitions that reach several queues',
      'Keep one binding for each, unless every queue takes all events of the partition for a service of its own.',
    ],
    [[...new Set(idle)], 'queues that no partition reaches', remedy],
  ]);
}

/** Whether the binding takes some routing key of the template. A key or type is taken to be any one word, or several in a row. */
function mayMatch(type: 'direct' | 'topic', binding: string, template: string): boolean {
  const meet = ([own, ...owns]: readonly string[], [word, ...words]: readonly string[]): boolean => {
    if (own === undefined) return word === undefined;
    if (type === 'topic' && own === '#')
      return word === undefined
        ? meet(owns, [])
        : meet(owns, [word, ...words]) || meet([own, ...owns], words);
    if (word === undefined) return false;
    if (word.includes('${')) return meet(owns, words) || meet(owns, [word, ...words]);
    return (own === word || (type === 'topic' && own === '*')) && meet(owns, words);
  };
  return meet(binding.split('.'), template.split('.'));
}
