// A storage node whose event loop stands still when it is told to: `node busy-owner.mjs ENDPOINTS
// NODE_ID DATA_DIR MS`. It says a line for each event of its seat. Once it serves a range it blocks
// for MS right after a renewal, and says what its guard answers before anything else of it has run.
import { connect, processTimers } from "cadastre/client/grpc";
import { startRenewalThread } from "cadastre/fence/grpc";
import {
  freshNonce,
  openNodeData,
  OwnerClock,
  takeSeat,
} from "cadastre/fence";

const [endpoints, nodeId, dataDir, blockMs] = process.argv.slice(2);
const servers = endpoints.split(",");
const data = await openNodeData(dataDir);
const seat = await takeSeat({
 keyspaces: "all",
  client: connect(servers),
  nodeId,
  dataUuid: data.dataUuid,
  addresses: ["localhost:1"],
  start: data.start,
  clock: new OwnerClock(),
  timers: processTimers,
  epochs: data,
  freshNonce,
  openSender: startRenewalThread(servers).openSender,
});
const say = (line) => process.stdout.write(`${line}\n`);
let hasBlocked = false;
for await (const event of seat.events()) {
  say(event.kind);
  const [hold] = seat.holds();
  if (hasBlocked || event.kind !== "renewed" || hold?.kind !== "held") continue;
  hasBlocked = true;
  const request = { keyspace: hold.keyspace, key: hold.span.startKey, epoch: hold.epoch };
  const before = seat.guard(request);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(blockMs));
  const isHeld = before.ok && before.value.assertStillHeld().ok;
  say(`blocked, then ${seat.guard(request).ok ? "admitted" : "refused"} and ${isHeld}`);
}
