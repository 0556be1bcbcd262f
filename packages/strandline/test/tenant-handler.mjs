import { AsyncLocalStorage } from 'node:async_hooks';

const tenant = new AsyncLocalStorage();

export default ({ key }) => {
  if (tenant.getStore() !== undefined) throw new Error("the call has another call's tenant");
  tenant.enterWith(key);
};
