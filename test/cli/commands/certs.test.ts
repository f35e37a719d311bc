// `cadastre certs`, and the credential options of every other command.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { COMMANDS } from "../../kit/command-table.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { there } from "../../kit/there.ts";
import { run } from "../run-cli.ts";

const STATUS = "status --endpoints 127.0.0.1:1";
const dir = mkdtempSync(path.join(tmpdir(), "cadastre-certs-"));
const cadastre = (line: string) =>
  run(
    line.split(" ").map((word) => word.replace(/^D/, dir)),
    COMMANDS,
  );

function loaded(name: string) {
  const [ca = "", cert, key] = ["ca", name, `${name}-key`].map((file) => `${dir}/${file}.pem`);
  return new TlsFiles({ ca, cert, key }).current;
}

beforeAll(() => cadastre("certs init --dir D"));
afterAll(() => rmSync(dir, { recursive: true }));

test("init creates an authority, an admin and a reader, with private keys", () => {
  const names = ["admin", "ca", "reader"].flatMap((name) => [`${name}-key.pem`, `${name}.pem`]);
  expect(new Set(readdirSync(dir))).toEqual(new Set([...names, "admin.creds", "reader.creds"]));
  expect(loaded("admin").identity?.role).toBe("admin");
  expect(loaded("reader").identity?.role).toBe("reader");
  expect(statSync(`${dir}/ca-key.pem`).mode & 0o077).toBe(0);
});

test("issue signs the identity and the hosts, and replaces files only with --yes", async () => {
  const line =
    "certs issue n --dir D --role node --id n1 --keyspace a,b --host h.example --host ::1";
  expect((await cadastre(line)).exitCode).toBe(0);
  const { authorities, identity, certificate } = loaded("n");
  expect(identity).toEqual({ role: "node", name: "n1", keyspaces: ["a", "b"] });
  expect(certificate?.verify(there(authorities[0]).publicKey)).toBe(true);
  expect([certificate?.checkHost("h.example"), certificate?.checkIP("::1")]).toEqual([
    "h.example",
    "::1",
  ]);
  expect((await cadastre(line)).exitCode).toBe(4);
  expect(loaded("n").certificate?.serialNumber).toBe(certificate?.serialNumber);
  expect((await cadastre(`${line} --yes`)).exitCode).toBe(0);
  expect(loaded("n").certificate?.serialNumber).not.toBe(certificate?.serialNumber);
});

test("init writes one private file for each server and node, with all that it needs", async () => {
  const folder = mkdtempSync(`${dir}-all-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const line = `certs init --dir ${folder} --servers a.example,10.0.0.2 --nodes n1`;
  expect((await cadastre(line)).exitCode).toBe(0);
  const whole = (name: string) => {
    const file = `${folder}/${name}.creds`;
    expect(statSync(file).mode & 0o077).toBe(0);
    return new TlsFiles({ ca: file, cert: file, key: file }).current;
  };
  const { authorities, certificate, chain, identity } = whole("server-2");
  expect(identity).toMatchObject({ role: "peer", name: "2" });
  expect([certificate?.checkIP("10.0.0.2"), chain.length]).toEqual(["10.0.0.2", 1]);
  expect(authorities.join("")).toBe(readFileSync(`${folder}/ca.pem`, "utf8"));
  expect(whole("server-1").certificate?.checkHost("a.example")).toBe("a.example");
  expect(whole("n1").identity).toMatchObject({ role: "node", name: "n1" });
});

test("a reader may have hosts, because a gateway listens", async () => {
  await cadastre("certs issue gateway --dir D --role reader --host h.example");
  expect(loaded("gateway").certificate?.checkHost("h.example")).toBe("h.example");
});

test.each([
  ["certs init --dir D", 4, "exists"],
  ["certs init --dir D/new --servers h:7400", 2, "--servers"],
  ["certs init --dir D/new --nodes n1,N1", 2, "is repeated"],
  ["certs init --dir D/new --nodes admin", 2, "certs issue"],
  ["certs init --dir D/new --nodes ca", 2, "certs issue"],
  [`${STATUS} --credentials D/admin.pem`, 2, "not a credentials file"],
  [`${STATUS} --credentials D/admin.creds --tls-key D/reader-key.pem`, 2, "not the key of"],
  ["certs issue ca --dir D --role admin --yes", 2, "not ca"],
  ["certs issue admin-key --dir D --role admin --yes", 2, "-key"],
  ["certs issue ../x --dir D --role admin", 2, "letters"],
  ["certs issue x --dir D --role peer", 2, "server id"],
  ["certs issue x --dir D --role admin --keyspace kv", 2, "can be limited"],
  ["certs issue x --dir D --role router --host h:7700", 2, "without a port"],
  ["certs issue x --dir D/none --role reader", 3, "certs init"],
  [`${STATUS} --token-file D/t`, 2, "--tls-ca"],
  [`${STATUS} --tls-ca D/ca.pem --tls-cert D/admin.pem`, 2, "--tls-key"],
  [`${STATUS} --tls-ca D/none`, 2, "ENOENT"],
  [`${STATUS} --tls-ca D/ca-key.pem`, 2, "no certificate"],
  [`${STATUS} --tls-ca D/ca.pem --token-file D/ca-key.pem`, 2, "no token"],
  [`${STATUS} --tls-ca D/ca.pem --token-file eyJhbGc.eyJz.c2ln`, 2, "instead of a path"],
  [
    `${STATUS} --tls-ca D/ca.pem --tls-cert D/admin.pem --tls-key D/reader-key.pem`,
    2,
    "not the key of",
  ],
  [
    "serve --id 1 --data-dir D/s --grpc h:1 --peer h:2 --http h:3 --tls-ca D/ca.pem",
    2,
    "tls.cert, tls.key",
  ],
])("%s exits with %i and changes nothing", async (line, exit, words) => {
  const contents = (): string[] =>
    readdirSync(dir).map((file) => readFileSync(`${dir}/${file}`, "utf8"));
  const before = contents();
  expect(await cadastre(line)).toMatchObject({
    exitCode: exit,
    stderr: expect.stringContaining(words) as string,
  });
  expect(contents()).toEqual(before);
});
