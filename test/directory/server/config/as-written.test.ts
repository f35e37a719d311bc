// Configuration as people and templates write it: encodings, spellings, variables and `~`.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import {
  CONFIG_BYTES_MAX,
  readConfigFile,
} from "../../../../src/directory/server/config/config-file.ts";
import {
  type ConfigSources,
  loadConfig,
  loadLimits,
} from "../../../../src/directory/server/config/load.ts";
import { testFolder } from "../../../kit/folders.ts";

const LISTEN = 'listen: {grpc: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3"}\n';
const SERVER = "server: {id: 1, dataDir: /data}\n";

function load(text: string, sources: Partial<ConfigSources> = {}) {
  const file = { name: "c.yaml", text: LISTEN + text };
  const loaded = loadConfig({ file, env: { HOME: "/srv/ada" }, flags: {}, ...sources });
  return loaded.ok ? { ...loaded.value.config, warnings: loaded.value.warnings } : loaded.error;
}

function read(bytes: Buffer): ReturnType<typeof readConfigFile> {
  const folder = testFolder();
  writeFileSync(path.join(folder, "c.yaml"), bytes);
  return readConfigFile(path.join(folder, "c.yaml"));
}

const TEXT = "server:\n  dataDir: /zürich\n";
test.each([
  ["UTF-8 with a mark and CRLF", Buffer.from(`\ufeff${TEXT.replaceAll("\n", "\r\n")}`)],
  ["CR line ends", Buffer.from(TEXT.replaceAll("\n", "\r"))],
  ["UTF-16LE with a mark", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["UTF-16BE with a mark", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
])("a file in %s reads like a plain one", async (_name, bytes) => {
  expect(await read(bytes)).toEqual({ ok: true, value: TEXT });
});

test("UTF-16 without a mark is refused, with the remedy", async () => {
  expect(await read(Buffer.from(TEXT, "utf16le"))).toMatchObject({
    error: {
      message: expect.stringContaining("byte order mark") as string,
      remedy: expect.stringContaining("save it as UTF-8") as string,
    },
  });
});

test("a file at the size limit is read, and a larger or endless one is refused by name", async () => {
  expect((await read(Buffer.alloc(CONFIG_BYTES_MAX, "#"))).ok).toBe(true);
  const refused = {
    error: { message: expect.stringContaining("limit of 131072 bytes") as string },
  };
  expect(await read(Buffer.alloc(CONFIG_BYTES_MAX + 1, "#"))).toMatchObject(refused);
  expect(await readConfigFile("/dev/zero")).toMatchObject(refused);
});

test("bytes that are not UTF-8 are harmless in a comment and refused in a value", () => {
  expect(load(`${SERVER}# z\ufffdrich`)).toMatchObject({ server: { id: 1 } });
  expect(load("server: {id: 1, dataDir: /z\ufffdrich}")).toEqual([
    "server.dataDir: is not valid UTF-8; save it as UTF-8",
  ]);
});

test("a no-break space from a web page is named as the cause", () => {
  expect(load("server:\n  id:\u00a01\n  dataDir: /data")).toEqual([
    expect.stringMatching(/^c\.yaml:3: .*no-break space/),
  ]);
});

test("quoted numbers and booleans, and enum values in any case, mean what they say", () => {
  const text = `
server: {id: "2", dataDir: "007"}
cluster:
  join: "No"
  servers: [{id: '2', grpc: " h:1", peer: "h:2", http: "h:3"}]
log: {level: WARN, format: Pretty}
raft: {leaseReads: yes}
storage: {logTrailingBytes: 1_000_000}
limits: {watchesMax: "12"}
`;
  expect(load(text, { env: { CADASTRE_RAFT_TICK_MS: "20\r" } })).toMatchObject({
    server: { id: 2, dataDir: "007" },
    cluster: { join: false, servers: [{ id: 2, grpc: "h:1" }] },
    log: { level: "warn", format: "pretty" },
    raft: { leaseReads: true, tickMs: 20 },
    storage: { logTrailingBytes: 1_000_000 },
    limits: { watchesMax: 12 },
  });
});

test.each([
  ["2160000000", "must be at most 1000, not 2160000000"],
  [".inf", "must be a whole number, not Infinity"],
  ["50ms", 'must be a whole number, not "50ms"'],
  ['""', 'must be a whole number, not ""'],
  ['"1,000"', 'must be a whole number, not "1,000"'],
])("a tick of %s is refused", (tick, problem) => {
  expect(load(`${SERVER}raft: {tickMs: ${tick}}`)).toEqual([`raft.tickMs: ${problem}`]);
});

test.each([
  ["~/data", "/srv/ada/data"],
  ["'~'", "/srv/ada"],
  ["$HOME/data", "/srv/ada/data"],
  ["${HOME}/data", "/srv/ada/data"],
  ["'${STATE:-~/state}/s'", "/srv/ada/state/s"],
  ["/a~/$$HOME/$${HOME}/5$", "/a~/$HOME/${HOME}/5$"],
])("the data directory %s is %s", (written, dataDir) => {
  expect(load(`server: {id: 1, dataDir: ${written}} # $UNSET`)).toMatchObject({
    server: { dataDir },
  });
});

test("a variable gives one value of any type, and cannot add keys", () => {
  const env = { ID: "7", DIR: "/a, shards: 9 # $ID" };
  expect(load("server: {id: ${ID}, dataDir: ${DIR}}", { env })).toMatchObject({
    server: { id: 7, dataDir: env.DIR },
    shards: 1,
  });
});

test("in a flag ~ is expanded and $ is not", () => {
  const loaded = load("server: {id: 1, dataDir: $UNSET}", { flags: { "data-dir": "~/$x" } });
  expect(loaded).toMatchObject({ server: { dataDir: "/srv/ada/$x" } });
});

test.each([
  ["${STATE}/data", "the variable STATE is not set"],
  ["'${STATE/data'", "write a variable as ${NAME}"],
  ["~bob/data", "only ~/ is expanded"],
  ["~/data", "~ needs the variable HOME"],
])("the data directory %s is refused, not taken literally", (written, problem) => {
  expect(load(`server: {id: 1, dataDir: ${written}}`, { env: { STATE: "" } })).toEqual([
    expect.stringContaining(`server.dataDir: ${problem}`),
  ]);
});

test.each(["~/data", "${UNSET}/data"])("data that 0.1.0 wrote to %s is still found", (dataDir) => {
  const loaded = load(`server: {id: 1, dataDir: "${dataDir}"}`, { exists: (at) => at === dataDir });
  expect(loaded).toMatchObject({
    server: { dataDir },
    warnings: [expect.stringContaining("the path is not expanded")],
  });
});

test("a router takes the limits from the environment, and ignores other settings", () => {
  const env = { CADASTRE_LIMITS_WATCHES_MAX: "20000", CADASTRE_SERVER_ID: "nonsense" };
  expect(loadLimits(env)).toEqual({ ok: true, value: { watchesMax: 20_000 } });
  expect(loadLimits({ CADASTRE_LIMITS_STREAMS_MAX: "0" })).toEqual({
    ok: false,
    error: ["limits.streamsMax (CADASTRE_LIMITS_STREAMS_MAX): must be at least 1, not 0"],
  });
});
