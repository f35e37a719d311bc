// The secret that the servers give to their callers, and the copies that processes keep of it.
import { expect, test } from "vitest";
import { REVISION_INDEX_LIMIT } from "../../../../src/common/base/brands.ts";
import type { ApiServices } from "../../../../src/common/wire/api-services.ts";
import {
  getCallerSecret,
  secretOfKeyspace,
} from "../../../../src/common/wire/rpcs/cluster/caller-secret.ts";
import { apiRoutes } from "../../../../src/directory/server/transport/http/routes.ts";
import { CallerProofs, OWN_REQUEST } from "../../../../src/library/request/caller-proof.ts";
import { Rig, valueOf } from "../heartbeat/rig.ts";
import { clientOf, routerOver } from "../../../kit/virtual/clients.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

const CLAIM = { keyspace: "demo", key: Buffer.from("k"), epoch: 5, operationId: "op" };

function secretAt(rig: Rig, services: ApiServices) {
  return rig.answer(services.directory.getCallerSecret({}, WAIT));
}

/** A connection, and the number of its calls for the secret. */
function connect(rig: Rig) {
  const count = { calls: 0 };
  const getCallerSecret: ApiServices["directory"]["getCallerSecret"] = (request, context) => {
    count.calls++;
    return rig.at().directory.getCallerSecret(request, context);
  };
  const services = { ...rig.at(), directory: { ...rig.at().directory, getCallerSecret } };
  const client = clientOf(rig.clock, ["s:1"], (address) => ({ address, services, close() {} }));
  const proofs = new CallerProofs({ client, clock: rig.clock, timers: rig.clock });
  return { client, count, proofs };
}

test("all servers give one secret, also after a restart and without a quorum", async () => {
  const rig = await Rig.start({ count: 3 });
  const calls = rig.ids.map((id) => rig.at(id).directory.getCallerSecret({}, WAIT));
  const secrets = (await rig.result(Promise.all(calls))).map((one) => valueOf(one).secret);
  const secret = there(secrets[0]);
  expect([secret.length, ...new Set(secrets)]).toEqual([64, secret]);
  rig.restartAll();
  expect((await secretAt(rig, rig.at(2))).secret).toBe(secret);
  for (const id of rig.ids.filter((one) => one !== 2)) rig.crash(id);
  expect((await secretAt(rig, rig.at(2))).secret).toBe(secret);
  const other = await Rig.start({ count: 1 });
  expect((await secretAt(other, other.at())).secret).not.toBe(secret);
});

test("a caller that is limited to keyspaces gets only their secrets", async () => {
  const rig = await Rig.start({ count: 1 });
  const whole = await secretAt(rig, rig.at());
  const limit = there(getCallerSecret.limitTo);
  const limited = limit(whole, ["a", "b"]);
  expect(JSON.stringify(limited)).not.toContain(whole.secret);
  expect(secretOfKeyspace(limited, "a")).toBe(there(secretOfKeyspace(whole, "a")));
  expect(secretOfKeyspace(limited, "a")).not.toBe(secretOfKeyspace(limited, "b"));
  expect(limit(limited, ["b", "c"]).keyspaces.map(({ keyspace }) => keyspace)).toEqual(["b"]);
  expect(apiRoutes().map(({ method }) => method)).not.toContain("getCallerSecret");
});

test("a router asks once, and passes the secret on", async () => {
  const rig = await Rig.start({ count: 1 });
  const { client, count } = connect(rig);
  const { services } = routerOver(client, rig.clock);
  const { secret } = await secretAt(rig, rig.at());
  for (let at = 0; at < 3; at++) {
    expect((await secretAt(rig, services)).secret).toBe(secret);
    await rig.pass(2_000);
  }
  expect(count.calls).toBe(1);
});

test("only an epoch of a later generation makes a node ask again, once a second", async () => {
  const rig = await Rig.start({ count: 1 });
  const { count, proofs } = connect(rig);
  const sendFor = async (epoch: number) => {
    for (let at = 0; at < 300; at++) {
      void proofs.check({ ...CLAIM, epoch }, "wrong", [OWN_REQUEST]);
      await rig.pass(10);
    }
  };
  await sendFor(5);
  expect(count.calls).toBe(1);
  await sendFor(REVISION_INDEX_LIMIT + 5);
  expect(count.calls).toBe(4);
});
