import { hash } from 'node:crypto';
import type { OutboxEvent } from '@strandline/core';
import { z } from 'zod';
import { BrokerRefusedError } from './errors.js';
import { functionOption } from './options.js';

/** A subject or routing key: a text in which `${key}`, `${type}` and `${partition}` stand for those of the event, or a function. */
export type AddressRule = string | ((event: OutboxEvent) => string);

/** A broker's rules for the address of a message. */
export interface AddressSyntax {
  /** The name of the option. */
  readonly option: string;
  readonly rule: string;
  isValid(address: string): boolean;
  /** Keys and types that do not match are replaced by their hash. */
  readonly key: RegExp;
  readonly type: RegExp;
}

const PLACEHOLDER = /\$\{(key|type|partition)\}/g;
export const PARTITION = '${partition}';

export const partitionsOption: z.ZodOptional<z.ZodNumber> = z.number().int().min(1).max(1_024).optional();

/** Queues hold events by this function, and users compute it themselves, so it must never change. */
function partitionOf(key: string, partitions: number): number {
  return Number.parseInt(hash('sha256', key).slice(0, 8), 16) % partitions;
}

/** Refuses `partitions` unless a binding or filter can select each partition by the address. */
export function checkPartitions(
  rule: AddressRule,
  partitions: number | undefined,
  { option }: AddressSyntax,
  context: z.RefinementCtx,
): void {
  const refuse = (message: string): void => {
    context.addIssue({ code: 'custom', path: [option], message });
  };
  const tokens = typeof rule === 'string' ? rule.split('.').filter((token) => token.includes(PARTITION)) : [];
  if (partitions === undefined) {
    if (tokens.length > 0) refuse('can have ${partition} only with the option partitions');
  } else if (tokens.length === 0) refuse('must be a text with ${partition}, because partitions is set');
  else if (tokens.some((token) => /\$\{(key|type)\}/.test(token)))
    refuse('must have a dot between ${partition} and ${key} or ${type}');
}

/** The template of each partition, or the template itself without `partitions`. */
export function templatesOf(template: string, partitions = 1): string[] {
  return Array.from({ length: partitions }, (_, index) => template.replaceAll(PARTITION, String(index)));
}

export function plainOrHashed(text: string, plain: RegExp): string {
  return plain.test(text) ? text : hash('sha256', text);
}

export function addressOption(syntax: AddressSyntax): z.ZodType<AddressRule> {
  return z
    .union([z.string(), functionOption<AddressRule>()], 'must be a string or a function')
    .superRefine((rule, context) => {
      if (typeof rule !== 'string') return;
      const sample = rule.replaceAll(PLACEHOLDER, 'x');
      if (sample.includes('${'))
        context.addIssue('must have no placeholder other than ${key}, ${type} and ${partition}');
      else if (!syntax.isValid(sample)) context.addIssue(syntax.rule);
    });
}

/** @throws BrokerRefusedError `BROKER_MESSAGE`. An error of the user's function is passed on. */
export function addressOf(
  event: OutboxEvent,
  rule: AddressRule,
  syntax: AddressSyntax,
  partitions = 1,
): string {
  const refuse = (problem: string): never => {
    throw new BrokerRefusedError(
      'BROKER_MESSAGE',
      `Event ${JSON.stringify(event.id)} has no valid ${syntax.option}: ${problem}.`,
      `Correct the option ${syntax.option} and retry the event, or skip it.`,
    );
  };
  const address: unknown =
    typeof rule === 'function'
      ? rule(event)
      : rule.replace(PLACEHOLDER, (_, name: 'key' | 'type' | 'partition') =>
          name === 'partition'
            ? String(partitionOf(event.key, partitions))
            : plainOrHashed(
                event[name] ?? refuse('its type is NULL, or no type column is mapped'),
                syntax[name],
              ),
        );
  return typeof address === 'string' && syntax.isValid(address) ? address : refuse(`it ${syntax.rule}`);
}
