/** A registration outlasts its default deadline only while the servers are crowded. */

import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { registerProcess } from "../../../src/library/fence/registration.ts";
import { calledServices } from "../../kit/faults/called-services.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { registration } from "../../kit/values.ts";
import { clientOf } from "../../kit/virtual/clients.ts";
import { finish, pass } from "../../kit/virtual/time.ts";

test.each([
  [3_000, undefined, 290, "joined"],
  [3_000, undefined, 310, "failed"],
  [undefined, undefined, 40, "failed"],
  [3_000, 30_000, 40, "failed"],
])("patience %s, deadline %s, busy for %i s: %s", async (patienceMs, deadlineMs, busyS, result) => {
  const clock = new VirtualClock();
  const header = { clusterId: "c", group: 0, generation: 0, revision: 1, serverId: 1, patienceMs };
  const status = { header, servers: [], groups: [{ group: 0, revision: 1 }] };
  const services = calledServices((_service, method) => async () => {
    if (method === "getStatus") return ok(status);
    const isBusy = clock.nowMs() < 1_000 * busyS;
    return isBusy ? failed(refusal("OVERLOADED", "busy")) : ok({ header, incarnation: 1 });
  });
  const client = clientOf(clock, ["a:1"], (address) => ({ address, services, close: () => {} }));
  const own = { ...registration("n"), epochs: { keyspaces: () => [] } };
  const options = { ...own, client, clock, timers: clock, registerDeadlineMs: deadlineMs };
  const joining = registerProcess(options as never).then(
    () => "joined",
    (error: { reason?: string }) => (error.reason === "OVERLOADED" ? "failed" : error),
  );
  // Like the polls of a real client, these keep the patience fresh.
  for (let second = 0; second < busyS; second += 10) {
    await client.cluster.getStatus();
    await finish(clock, pass(clock, 10_000));
  }
  expect(await finish(clock, joining)).toBe(result);
});
