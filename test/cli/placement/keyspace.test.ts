// The placement options of `keyspace create` and `keyspace update`, and `keyspace delete`.
import { describe, expect, test } from "vitest";
import { failureOf, Operator } from "./operator.ts";

const KV = "keyspace create kv --split-at g,m,t --data none";

async function keyspaces(operator: Operator): Promise<readonly object[]> {
  return (await operator.json<{ keyspaces: object[] }>("keyspace list")).keyspaces;
}

describe("placement options", () => {
  test("placement is manual until it is switched to auto, and can be switched back", async () => {
    const operator = new Operator();
    await operator.must(KV);
    await operator.startNode("a");
    expect(await operator.owners("kv")).toEqual(["-", "-", "-", "-"]);
    const switched = await operator.must("keyspace update kv --placement auto");
    expect(switched).toBe("Keyspace kv: placement auto.\n");
    await operator.wait(1_000);
    expect(await operator.owners("kv")).toEqual(["a", "a", "a", "a"]);
    await operator.must("keyspace update kv --placement manual");
    await operator.startNode("b");
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["a", "a", "a", "a"]);
  });

  test("an update keeps the settings that it does not name", async () => {
    const operator = new Operator();
    const rules = "--reassign-after 30s --require-label disk=ssd --require-label rack=7";
    const text = "auto, reassigned after 30s, label disk=ssd, label rack=7";
    expect(await operator.must(`${KV} --placement auto ${rules}`)).toContain(`placement ${text}.`);
    await operator.must("keyspace update kv --lease 20s");
    expect(await operator.must("keyspace list")).toContain(text);
    expect(await operator.json("keyspace update kv --reassign-after 0")).toMatchObject({
      keyspace: {
        placement: "auto",
        leaseDurationMs: 20_000,
        reassignAfterMs: 0,
        requiredLabels: { disk: "ssd", rack: "7" },
      },
    });
    expect(await operator.must("keyspace update kv --require-label disk=nvme")).toBe(
      "Keyspace kv: placement auto, label disk=nvme.\n",
    );
  });

  test("only nodes that have the labels and serve the keyspace get ranges", async () => {
    const operator = new Operator();
    await operator.startNode("fast", "--label", "disk=ssd");
    await operator.startNode("other", "--label", "disk=ssd", "--keyspace", "elsewhere");
    await operator.startNode("slow", "--label", "disk=hdd");
    await operator.must(`${KV} --placement auto --require-label disk=ssd`);
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["fast", "fast", "fast", "fast"]);
    await operator.must("keyspace update kv --any-labels");
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["fast", "fast", "slow", "slow"]);
  });

  test("--reassign-after keeps a lost node's ranges for it, for that long", async () => {
    const operator = new Operator();
    await operator.startNode("a", "--keep-on-exit");
    await operator.startNode("b");
    await operator.must(`${KV} --placement auto --reassign-after 30s`);
    await operator.wait(1_000);
    await operator.stopNode("a");
    await operator.wait(35_000);
    expect(await operator.owners("kv")).toEqual(["-", "-", "b", "b"]);
    expect(await operator.must("status")).toMatch(/waits up to \ds more for a to come back/);
    await operator.wait(7_000);
    expect(await operator.owners("kv")).toEqual(["b", "b", "b", "b"]);
  });

  test.each([
    ["create new --require-label a=b", "only for automatic placement. Add --placement auto"],
    ["update kv --reassign-after 1s", "only for automatic placement. Add --placement auto"],
    ["update kv --placement automatic", "Allowed choices are auto, manual"],
    ["update kv --placement auto --reassign-after 2h", "Give at most 1h"],
    ["update kv --placement auto --require-label disk", "Give NAME=VALUE"],
    ["update kv --placement auto --require-label a/b=c", '"a/b" is not 1 to 64 of'],
    ["update kv --require-label a=b --any-labels", "cannot be used with"],
  ])("keyspace %s is a usage error and changes nothing", async (words, text) => {
    const operator = new Operator();
    await operator.must(KV);
    await operator.wait(1_000);
    const before = await keyspaces(operator);
    expect(failureOf(await operator.run(`keyspace ${words}`), 2)).toContain(text);
    expect(await keyspaces(operator)).toEqual(before);
  });
});

describe("keyspace delete", () => {
  async function inUse(): Promise<Operator> {
    const operator = new Operator();
    await operator.must(`${KV} --placement auto`);
    await operator.startNode("a");
    return operator;
  }

  test("it needs --yes", async () => {
    const operator = new Operator();
    await operator.must(KV);
    expect(failureOf(await operator.run("keyspace delete kv"), 4)).toBe(
      "cadastre: this deletes keyspace kv with 4 ranges. Add --yes.\n",
    );
    expect(await operator.json("keyspace delete kv --yes")).toEqual({
      name: "kv",
      keyspaceId: "1",
      deleted: true,
    });
    expect(await keyspaces(operator)).toEqual([]);
  });

  test.each([
    ["kv", /4 of them in use\. Stop its nodes and add --yes, or add --yes --force/],
    ["kv --force", /4 of them in use\. Add --yes/],
    ["kv --yes", /in use: 4 of its ranges are owned by a; stop those nodes first, .*--force/],
  ])("delete %s leaves a keyspace in use as it is", async (words, text) => {
    const operator = await inUse();
    const before = await operator.ranges("kv");
    expect(failureOf(await operator.run(`keyspace delete ${words}`), 4)).toMatch(text);
    await operator.wait(20_000);
    expect(await operator.ranges("kv")).toEqual(before);
  });

  test("--force waits for the leases, and the name can be used again at higher epochs", async () => {
    const operator = await inUse();
    const epochs = async (): Promise<number[]> =>
      (await operator.ranges("kv")).map(({ epoch }) => Number(epoch));
    const before = await epochs();
    expect(await operator.run("keyspace delete kv --yes --force")).toEqual({
      exitCode: 0,
      stdout: "Deleted keyspace kv.\n",
      stderr: expect.stringMatching(/^waiting about [\d.]+s for its leases to expire\n$/) as string,
    });
    await operator.must(`${KV} --placement auto`);
    await operator.wait(5_000);
    expect(await operator.owners("kv")).toEqual(["a", "a", "a", "a"]);
    expect(Math.min(...(await epochs()))).toBeGreaterThan(Math.max(...before));
  });

  test("a misspelt name deletes nothing", async () => {
    const operator = new Operator();
    await operator.must("keyspace create orders");
    const line = failureOf(await operator.run("keyspace delete order --yes --force"), 3);
    expect(line).toBe('cadastre: there is no keyspace "order". Did you mean orders?\n');
    expect(await keyspaces(operator)).toHaveLength(1);
  });
});
