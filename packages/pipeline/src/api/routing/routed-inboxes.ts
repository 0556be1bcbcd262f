import { inboxAccessOf, type InboxAccess, type InboxAnswer, type OutboxEvent } from '@strandline/core';
import type { RouteTable, Target } from './route-table.js';

/** Passes a replay's questions on to the inboxes among the routes, each with the events that it would get. */
export function routedInboxes(table: RouteTable): InboxAccess {
  const all = table.targets.map(inboxAccessOf);
  const access: InboxAccess = {
    async coverage(request) {
      const [only = 'none', ...others] = new Set(
        await Promise.all(all.map(async (one) => one?.coverage(request) ?? 'none')),
      );
      return others.length === 0 ? only : 'some';
    },

    async lookUp(request, events) {
      const byTarget = new Map<Target, OutboxEvent[]>(table.targets.map((target) => [target, []]));
      const answers = new Map<OutboxEvent, InboxAnswer | undefined>();
      for (const event of events) {
        const target = table.targetOf(event);
        if (target === 'ignore') answers.set(event, { state: 'ignored' });
        else if (target !== 'fail') byTarget.get(target)?.push(event);
      }
      for (const [target, own] of byTarget) {
        const found = own.length === 0 ? [] : await inboxAccessOf(target)?.lookUp(request, own);
        for (const [index, event] of own.entries()) answers.set(event, found?.[index]);
      }
      return events.map((event) => answers.get(event) ?? { state: 'elsewhere' });
    },

    async suspendExpiry(request) {
      for (const one of all) await one?.suspendExpiry(request);
    },

    async losses(request) {
      const losses = [];
      for (const one of all) losses.push(...((await one?.losses?.(request)) ?? []));
      return losses;
    },

    ids: async (name) => (await Promise.all(all.map(async (one) => one?.ids?.(name) ?? []))).flat(),

    routedBy(routes) {
      for (const one of all) one?.routedBy?.(routes);
    },

    async refusal(owner) {
      for (const one of all) {
        const refusal = await one?.refusal?.(owner);
        if (refusal) return refusal;
      }
      return null;
    },
  };
  access.routedBy?.(access);
  return access;
}
