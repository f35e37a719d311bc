// The addresses and the certificate of a mover's port.
import { expect, onTestFinished, test } from "vitest";
import {
  certificateProblem,
  transferAddressesOf,
} from "../../../src/library/node/moving/transfer-port.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { Pki } from "../../tls/pki.ts";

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
