// Native binaries come as optional dependencies, which `npm ci --omit=optional` leaves out.
require.extensions['.node'] = (_, file) => {
  throw Object.assign(new Error(`Cannot find module '${file}'`), { code: 'MODULE_NOT_FOUND' });
};
