import { beforeCall, type Method } from '../../common/before-call.js';
import { fieldsOf, offers, type Fields } from '../../common/members.js';
import { UNKNOWN } from '../../common/use-watch.js';
import { KNEX } from './knex.js';
import { KYSELY } from './kysely.js';
import type { Orm } from './orm.js';

interface EntityManager {
  getTransactionContext(): unknown;
  getUnitOfWork(): Record<'getPersistStack' | 'getRemoveStack' | 'getIdentityMap', () => Iterable<unknown>>;
  getEventManager(): { getSubscribers?(): Iterable<unknown> };
  isInTransaction(): boolean;
  flush(): Promise<void>;
  clear(): void;
}

/** It runs on Knex, and from version 7 on Kysely, whose private member it then needs. */
function beneath(em: EntityManager): readonly [Orm<never> | undefined, never] {
  const tx = fieldsOf(em.getTransactionContext());
  return [[KNEX, KYSELY].find((orm) => orm.isTransaction(tx)), tx as never];
}

export const MIKRO: Orm<EntityManager> = {
  package: '@mikro-orm/core',
  tested: ['6.0.5', '7.2.16'],
  privateMembers: {},
  isTransaction: (tx) => offers(tx, 'transactional', 'flush', 'clear'),
  siteOf(em) {
    const [orm, tx] = beneath(em);
    return orm?.siteOf?.(tx) ?? null;
  },
  // The flush comes after the effect, and may write any entity that the unit of work knows by then.
  watchUse(em) {
    const unit = em.getUnitOfWork();
    const hasEntities = (): boolean =>
      [...unit.getPersistStack(), ...unit.getRemoveStack(), ...unit.getIdentityMap()].length > 0;
    if (hasEntities()) return UNKNOWN;
    const [orm, tx] = beneath(em);
    const hasSent = orm?.watchUse?.(tx) ?? UNKNOWN;
    return () => hasSent() || hasEntities();
  },
  share(em) {
    const events = em.getEventManager();
    // MikroORM ignores a subscriber that it has already, so each subscriber must keep one view.
    const views = new Map<unknown, unknown>([...(events.getSubscribers?.() ?? [])].map((own) => [own, own]));
    return async (effect, confine) => {
      // MikroORM skips all subscribers behind one that throws.
      const restore = beforeCall(events, 'registerSubscriber', (args) => {
        if (!views.has(args[0])) views.set(args[0], confined(fieldsOf(args[0]), confine));
        args[0] = views.get(args[0]);
        return null;
      });
      await effect().finally(restore);
      // An adapter's object may have a manager that is not the transaction's.
      if (!em.isInTransaction()) return;
      // The next effect's native update would miss a new row, and its `findOne` would return a stale entity.
      await em.flush();
      em.clear();
    };
  },
};

function confined(subscriber: Fields, confine: (hook: Method) => Method): Fields {
  if (!offers(subscriber, 'afterTransactionCommit')) return subscriber;
  // The target is empty, because a proxy must return the members of a frozen one unchanged.
  return new Proxy<Fields>(
    {},
    {
      has: (_, name) => name in subscriber,
      get(_, name): unknown {
        if (typeof subscriber[name] !== 'function') return subscriber[name];
        const method = (subscriber[name] as Method).bind(subscriber);
        return name === 'afterTransactionCommit' ? confine(method) : method;
      },
    },
  );
}
