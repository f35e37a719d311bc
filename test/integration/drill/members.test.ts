// The drill for changes of the servers' number, identities and addresses.
import { cpSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { Drill, LONG } from "./drill.ts";
import { listOf } from "./servers.ts";

test("a cluster grows from one server to three and five, and shrinks again", LONG, async () => {
  const drill = await Drill.start({ ids: [1] });
  const { servers } = drill;
  const steps = [
    { verb: "add", ids: [2, 3], canLose: 1 },
    { verb: "add", ids: [4, 5], canLose: 2 },
    // Server 1 is the only one that the applications were told of.
    { verb: "remove", ids: [1, 4], canLose: 1 },
    { verb: "remove", ids: [2, 3], canLose: 0 },
  ] as const;
  for (const { canLose, ids, verb } of steps) {
    await drill.change(`${verb} servers ${ids.join(" and ")}`, async () => {
      for (const id of ids) {
        await servers[verb](id);
        await drill.updateTargets();
      }
      // The files still have the lists of each server's first start.
      if (canLose === 1) await servers.restartEach(() => {});
    });
    expect(await servers.status()).toMatchObject({ canLose });
  }
});

test("all servers are replaced in turn", LONG, async () => {
  const drill = await Drill.start({ tls: "require" });
  await drill.change("replace all servers", async () => {
    for (const id of [1, 2, 3]) {
      await drill.servers.replace(id, id + 3);
      await drill.updateTargets();
    }
  });
  await drill.change("give the new servers the file of the first ones", () =>
    drill.servers.set({
      "cluster.servers": listOf(drill.servers.members),
      "cluster.join": undefined,
      "cluster.id": undefined,
    }),
  );
});

test("all servers move to new addresses in turn", LONG, async () => {
  const drill = await Drill.start();
  const { servers, site } = drill;
  await drill.change("move all servers", () =>
    servers.restartEach(async (server) => {
      const from = site.translate(server.machine, "/var/lib/cadastre");
      server.machine += 10;
      cpSync(from, site.translate(server.machine, "/var/lib/cadastre"), { recursive: true });
      rmSync(from, { recursive: true });
      // Only its own entry changes, so the last server lists no address at which a peer still is.
      const places = [1, 2, 3].map((id) => (id === server.id ? server : { id, machine: id }));
      server.settings["cluster.servers"] = listOf(places);
      await drill.updateTargets();
    }),
  );
  await drill.change("bring the lists up to date, and write the id down", async () =>
    servers.set({
      "cluster.servers": listOf(servers.members),
      "cluster.id": (await servers.status()).clusterId,
    }),
  );
  // The drill's machines have one kernel.
  expect((await servers.status()).problems).toMatchObject([{ kind: "copiesShareMachine" }]);
});
