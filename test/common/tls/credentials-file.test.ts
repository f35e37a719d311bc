// One file as the CA, the certificate and the key.
import { readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { Pki } from "./pki.ts";

test("a credentials file is reloaded, unless it was cut off before its authorities", async () => {
  const [pki, next] = [await Pki.create(), await Pki.create()];
  onTestFinished(() => [pki, next].forEach((one) => one.remove()));
  const textOf = (...files: (string | undefined)[]): string =>
    files.map((file = "") => readFileSync(file, "utf8")).join("");
  const [a, b] = [await pki.issue("node/a"), await next.issue("node/b")];
  const file = pki.write(textOf(a.cert, a.key, a.ca));
  const files = new TlsFiles({ ca: file, cert: file, key: file });
  const seen = (): unknown => [files.current.identity?.name, files.current.authorities.length];

  writeFileSync(file, textOf(b.cert, b.key));
  await expect(files.reload()).rejects.toThrow("not a credentials file");
  expect(seen()).toEqual(["a", 1]);
  writeFileSync(file, textOf(b.cert, b.key, a.ca, b.ca));
  await files.reload();
  expect(seen()).toEqual(["b", 2]);
  // Another order cannot tell the authorities apart, so each certificate is one.
  writeFileSync(file, textOf(a.key, a.cert, a.ca));
  await files.reload();
  expect(seen()).toEqual(["a", 2]);
});
