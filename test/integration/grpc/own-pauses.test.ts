// An answer that lies in the socket when a pause of the caller ends is read, although its timeout
// has passed meanwhile (law 43).
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, test } from "vitest";
import { failed } from "../../../src/common/base/result.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { pace } from "../../kit/processes/waiting.ts";
import { COMMIT_IMPORT, LOOKUP, onCleanup, openChannel, startHarness } from "./harness.ts";

const TIMEOUT_MS = 1_500;
const ANSWER = failed(refusal("NOT_FOUND", "the server's own answer"));

/** A relay that can hold the server's bytes back, and deliver them as a pause begins. */
async function relayTo(address: string) {
  const [host, port] = address.split(":");
  let held: (() => void)[] | undefined;
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port: Number(port), noDelay: true });
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      onCleanup(() => void socket.destroy());
    }
    near.pipe(far);
    far.on("data", (bytes) => (held ? held.push(() => near.write(bytes)) : near.write(bytes)));
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onCleanup(() => void relay.close());
  return {
    address: `127.0.0.1:${(relay.address() as AddressInfo).port}`,
    hold: (): void => void (held = []),
    deliverAndBlock: (ms: number): void => {
      for (const write of held ?? []) write();
      held = undefined;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    },
  };
}

const lookUp = ({ services }: ServerChannel, timeoutMs: number) =>
  services.directory.lookup(LOOKUP, { timeoutMs });
const commit = ({ services }: ServerChannel, timeoutMs: number) =>
  services.keyspaces.commitImport(COMMIT_IMPORT, { timeoutMs });

test.each([
  ["alone", lookUp, {}],
  ["in a batch of lookups", lookUp, { gathersLookups: true }],
  ["on the stream of mutations", commit, {}],
])("a call that went %s gets its answer after a pause", async (_, call, options) => {
  let onServed = (): void => {};
  const serve = () => {
    onServed();
    return Promise.resolve(ANSWER);
  };
  const directory = { lookup: serve, lookupBatch: serve };
  const { server } = await startHarness({ directory, keyspaces: { commitImport: serve } });
  const relay = await relayTo(server.address);
  const channel = openChannel(relay.address, options);
  await call(channel, 20_000);
  await Promise.all([call(channel, 20_000), call(channel, 20_000)]);
  relay.hold();
  const served = new Promise<void>((resolve) => (onServed = resolve));
  const answering = call(channel, TIMEOUT_MS);
  await served;
  for (let turn = 0; turn < 10; turn++) await pace(2);
  // From here, the event loop comes to its timers before it comes to its sockets.
  setImmediate(() => relay.deliverAndBlock(TIMEOUT_MS + 200));
  expect(await answering).toMatchObject({ error: { reason: "NOT_FOUND" } });
});
