// The addresses and the certificate of a mover's port.
import { expect, onTestFinished, test } from "vitest";
import {
  certificateProblem,
  transferAddressesOf,
} from "../../../../src/library/node/moving/transfer-port.ts";
import { checkTransferAddress } from "../../../../src/library/replication/grpc/transfer-exposure.ts";
import { TlsFiles } from "../../../../src/common/tls/tls-files.ts";
import { Pki } from "../../../common/tls/pki.ts";

const addressesOf = (transferAddress?: string, advertisedTransferAddress?: string) =>
  transferAddressesOf({ id: "a", address: "pod:80", transferAddress, advertisedTransferAddress });

test.each([
  [undefined, undefined, "pod:0", "pod:0"],
  ["[::1]:9", undefined, "[::1]:9", "[::1]:9"],
  ["0.0.0.0:9", undefined, "0.0.0.0:9", "pod:9"],
  ["[::]:0", undefined, "[::]:0", "pod:0"],
  ["0.0.0.0:9", "nat:19", "0.0.0.0:9", "nat:19"],
  [undefined, "nat:19", "pod:19", "nat:19"],
])("a mover given %s and %s listens on %s and advertises %s", (a, b, bound, advertised) => {
  expect(addressesOf(a, b)).toEqual({ bound, advertised });
});

test("an advertised address that nobody could dial is rejected", () => {
  expect(() => addressesOf("pod:9", "0.0.0.0:9")).toThrow("others can dial");
  expect(() => addressesOf("pod:0", "nat:9")).toThrow("fixed port");
});

test("a certificate that other movers would reject is reported", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const problemOf = async (who: string, hosts: string[]) =>
    certificateProblem(new TlsFiles(await pki.issue(who, { hosts })), "a");
  expect(await problemOf("node/a", ["localhost"])).toBeUndefined();
  expect(await problemOf("node/a", [])).toContain("lacks the key usage serverAuth");
  expect(await problemOf("node/b", ["localhost"])).toContain("issue one for node/a");
});

test.each([
  [undefined, "loopback", false],
  ["accept", "loopback", false],
  ["prefer", "loopback", false],
  ["require", "loopback", true],
  [undefined, "open", true],
  [undefined, undefined, true],
] as const)(
  "with the mode %s, servers that state %s let the port open: %s",
  async (mode, exposure, opens) => {
    const tls = mode && { ca: "ca", cert: "cert", key: "key", mode };
    const outcome = await checkTransferAddress("[::]:9", tls, async () => ({ exposure })).catch(
      String,
    );
    expect(outcome).toMatch(opens ? /^\[::\]:9$/ : /^TypeError: the transfer address \[::\]:9 /);
  },
);

test("only a port on loopback opens while no server answers", async () => {
  const silent = (): Promise<never> => Promise.reject(new Error("no server answers"));
  expect(await checkTransferAddress("127.0.0.2:0", undefined, silent)).toBe("127.0.0.2:0");
  await expect(checkTransferAddress("0.0.0.0:0", undefined, silent)).rejects.toThrow("no server");
});
