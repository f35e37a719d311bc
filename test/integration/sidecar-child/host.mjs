// A supervisor without a cluster, in a process that a test can kill. It prints each of its events.
// SIGTERM stops it, and SIGHUP restarts the service.
await import("../../typescript.mjs");
const { Supervisor } = await import("../../../src/cli/sidecar/child/supervisor.ts");

const { script, ...options } = JSON.parse(process.argv[2]);
const say = (event, fields) => process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`);
const cwd = process.cwd();
const supervisor = new Supervisor({
  command: { program: "sh", args: ["-c", script], cwd, env: process.env, identity: cwd },
  stopMs: 20_000,
  logger: { debug: say, info: say, warn: say, error: say },
  onStarting: () => say("onStarting"),
  onListening: () => say("onListening"),
  onDown: () => say("onDown"),
  onCrashEnded: () => say("onCrashEnded"),
  ...options,
});
process.on("SIGTERM", () => void supervisor.stop()).on("SIGHUP", () => supervisor.restart());
await supervisor.start();
