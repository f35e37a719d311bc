// One file in place of three, and which source wins, for servers, commands and the library.
import { expect, test } from "vitest";
import type { CliContext } from "../../../../src/cli/context.ts";
import { tlsOptionsOf } from "../../../../src/cli/flags/credentials.ts";
import { loadConfig } from "../../../../src/directory/server/config/load.ts";
import { connect } from "../../../../src/index.ts";

const SERVER = "server: {id: 1, dataDir: d}\nlisten: {grpc: 'h:1', peer: 'h:2', http: 'h:3'}\n";
const [WHOLE, CA] = [{ CADASTRE_CREDENTIALS: "/env" }, { CADASTRE_TLS_CA: "/ca" }];

test.each([
  ["credentials: ~/file", { HOME: "/h" }, {}, "/h/file", "/h/file"],
  ["credentials: /file\ntls: {ca: /ca}", {}, {}, "/ca", "/file"],
  ["tls: {ca: /a, cert: /b, key: /c}", WHOLE, {}, "/env", "/env"],
  ["", { ...WHOLE, ...CA }, {}, "/ca", "/env"],
  ["", { ...WHOLE, ...CA }, { credentials: "/flag" }, "/flag", "/flag"],
])("a server with %j, %j and %j trusts %s and presents %s", (more, env, flags, ca, cert) => {
  const loaded = loadConfig({ file: { name: "f", text: SERVER + more }, env, flags });
  expect(loaded).toMatchObject({
    value: { config: { security: { tls: { ca, cert, key: cert } } } },
  });
});

test.each([
  [WHOLE, {}, "/env", "/env"],
  [{ ...WHOLE, ...CA }, {}, "/ca", "/env"],
  [{ ...WHOLE, ...CA }, { credentials: "/flag" }, "/flag", "/flag"],
  [{}, { credentials: "/flag", tlsCa: "/ca" }, "/ca", "/flag"],
])("a command with %j and %j trusts %s and presents %s", (env, options, ca, cert) => {
  const context = { env, options, cwd: "/" } as unknown as CliContext;
  expect(tlsOptionsOf(context)).toMatchObject({ ca, cert, key: cert });
});

test("connect reads the file at once, and refuses it together with tls", () => {
  expect(() => connect("h:1", { credentials: "/no/such.creds" })).toThrow("/no/such.creds");
  expect(() => connect("h:1", { credentials: "a", tls: { ca: "b" } })).toThrow("not both");
});
