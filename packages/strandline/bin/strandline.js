#!/usr/bin/env node
// Node 10 must parse this file, to say that it is too old. So it has no static import, no top-level await and no newer syntax.

if (Number.parseInt(process.versions.node, 10) >= 26) start();
else {
  process.stderr.write(
    `strandline: CLI_NODE_VERSION: Node ${process.versions.node} cannot run Strandline. Install Node 26 or newer.\n`,
  );
  process.exitCode = 2;
}

function start() {
  // Process 1 ignores a signal without a listener. These last until `main` has added its own (see cli/src/process/first-process.ts).
  const signals = process.pid === 1 ? ['SIGTERM', 'SIGINT'] : [];
  const exit = (signal) => process.exit(signal === 'SIGINT' ? 130 : 143);
  for (const signal of signals) process.on(signal, exit);

  // A config may await a promise that nothing can settle. This is Node's own code for that, which it sets only for a top-level await.
  process.once('beforeExit', () => {
    process.exitCode = 13;
  });

  import('../dist/cli.js')
    .then(async ({ main }) => {
      const code = main(process.argv.slice(2));
      for (const signal of signals) process.off(signal, exit);
      // Ends the process outright: connections that a config has opened for its handlers would keep it up.
      process.exit(await code);
    })
    // A config's listener for unhandled rejections must not hide the command's own failure.
    .catch((error) =>
      process.nextTick(() => {
        throw error;
      }),
    );
}
