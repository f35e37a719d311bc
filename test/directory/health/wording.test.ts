// For every kind of problem: the first line of `status` fits a terminal, the remedy comes before
// the cause, and no remedy needs a quorum that is missing.
import { expect, test } from "vitest";
import { textWidth } from "../../../src/cli/render/table.ts";
import { headline, statusText } from "../../../src/cli/verbs/status/status-view.ts";
import { allProblems } from "../../../src/cli/verbs/status/problem-list.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { ok } from "../../../src/common/base/result.ts";
import { VERDICTS } from "../../../src/common/base/verdict.ts";
import { isDistrust, STORAGE_ERROR_CODES, StorageError } from "../../../src/common/disk/errors.ts";
import type { Abstention, Problem } from "../../../src/common/wire/api.ts";
import { clusterHealth } from "../../../src/directory/health/cluster-health.ts";
import { withFeasibleRemedies } from "../../../src/directory/health/feasible-remedies.ts";
import { type Finding, PROBLEM_KINDS, problemsOf } from "../../../src/directory/health/problems.ts";
import { quarantineFinding, quarantineIn } from "../../../src/directory/health/quarantine.ts";
import { restoreFindings } from "../../../src/directory/health/restore.ts";
import { differenceWords } from "../../../src/directory/health/server-list.ts";
import { FakeDirectory, listedServer } from "../../cli/commands/fake-directory.ts";
import { runVerb } from "../../cli/commands/run-verb.ts";
import { byCode } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

const STATUS = new FakeDirectory().status();
const ANSWER = { address: "s1:1", elapsedMs: 0, error: undefined, status: STATUS };
const NAMES = ["a", "n".repeat(128), "界".repeat(128), "\u001b\n".repeat(64), "a b ".repeat(64)];

test.each(PROBLEM_KINDS)("with the problem %s, the first line has at most 80 columns", (kind) => {
  const sound = clusterHealth([ANSWER]);
  for (const name of NAMES) {
    const count = Number.MAX_SAFE_INTEGER;
    const finding = { kind, keyspace: name, cause: "why", count, total: count };
    const subjects = Array.from({ length: 12 }, (_, at) => `${name}${at}`);
    const problems = problemsOf(subjects.map((subject) => ({ ...finding, subject })));
    for (const verdict of VERDICTS) {
      const health = { ...sound, problems, verdict };
      const [first = "", ...rest] = statusText(health, STATUS, "none", true).split("\n");
      expect(textWidth(first), first).toBeLessThanOrEqual(80);
      if (name !== "a") continue;
      const { remedy, summary } = there(problems[0]);
      const at = rest.findIndex((line) => line.endsWith(`${summary}: ${remedy}`));
      expect([at >= 0, rest[at + 1]]).toEqual([true, "  cause: why"]);
    }
  }
});

test.each([1, 30])("so it has when %i long addresses do not answer", (length) => {
  const silent = Array.from({ length }, (_, at) => ({
    address: `${"host.".repeat(50)}${at}:7400`,
    elapsedMs: 0,
    status: undefined,
    error: "refused",
  }));
  const [first = ""] = statusText(clusterHealth(silent), undefined, "none", false).split("\n");
  expect(first).toMatch(/^unknown: nothing answered at .* with a server's status$/);
  expect(first.length).toBeLessThanOrEqual(80);
});

test("a name keeps both its ends, and is shortened only from 81 columns on", () => {
  const lineWith = (count: number): string =>
    headline("degraded", `node web-${"x".repeat(count)}-17 is down`);
  expect(lineWith(50)).toMatch(/^degraded: node web-x{50}-17 is down$/);
  expect(lineWith(50)).toHaveLength(80);
  expect(lineWith(51)).toMatch(/^degraded: node web-x+\.\.\.x+-17 is down$/);
});

const EVERY_FINDING: readonly Finding[] = [
  ...PROBLEM_KINDS.map((kind) => ({ kind, subject: "a", cause: "", count: 1 })),
  ...["notMember", "unlisted", "removed", "elsewhere"].map((kind): Finding => {
    const words = differenceWords({ kind, serverId: 4 as ServerId, address: "s4:1" });
    return { kind: "serverListDiffers", subject: kind, ...words };
  }),
  ...restoreFindings({ awaitedNodeIds: ["a"], conflict: "", waitMs: 1 }, String),
  quarantineFinding("3", "damaged"),
].filter(({ kind }) => kind !== "noQuorum");

function commandsWithout(...groups: string[]): string[] {
  const lost = groups.map((subject): Finding => ({ kind: "noQuorum", subject, cause: "" }));
  const problems = withFeasibleRemedies(problemsOf([...EVERY_FINDING, ...lost]));
  expect(problems.filter(({ remedy }) => remedy === "")).toEqual([]);
  const remedies = problems.map(({ remedy }) => remedy).join("\n");
  return [...new Set(remedies.match(/(?<=`)(cadastre )?[a-z]+ -?[a-z-]+/g))].toSorted(byCode);
}

test("no remedy has a command that needs a missing quorum", () => {
  expect(commandsWithout("0")).toEqual(["cadastre cluster members", "ulimit -n"]);
  const withoutShard = commandsWithout("2");
  expect(withoutShard).toContain("cadastre node drain");
  expect(commandsWithout().filter((one) => !withoutShard.includes(one))).toEqual([
    "cadastre backup resume",
    "cadastre backup status",
    "cadastre cluster add",
    "cadastre cluster remove",
    "cadastre cluster replace",
    "cadastre node remove",
  ]);
});

test.each(STORAGE_ERROR_CODES)("the error %s is a quarantine only if it distrusts", (code) => {
  const error = new StorageError(code, { dir: "d", what: "d: a file is bad; twice" });
  expect(quarantineIn(error.message)).toBe(isDistrust(error) ? error.what : undefined);
});

const RELEASED_DETAILS =
  "its log is gone: if its data still exists, mount that volume, but never an older copy; this " +
  "server is quarantined, and the others continue without it; to replace it, keep the directory " +
  "aside, start a server with a new id, an empty directory and cluster.join, and run " +
  "`cadastre cluster replace`";

/** Of three servers, the last ones are inactive. */
async function screenWith(inactiveCount: number, abstention: Abstention): Promise<string> {
  const servers = [1, 2, 3].map((id) => listedServer(id, true));
  const voterServerIds = servers.map(({ serverId }) => serverId);
  const running = servers.map(({ grpcAddress, serverId }) => {
    const fake = new FakeDirectory();
    fake.status = () => ({
      ...STATUS,
      header: { ...STATUS.header, serverId },
      servers,
      groups: STATUS.groups.map((one) => ({
        ...one,
        membership: { ...one.membership, voterServerIds },
      })),
      abstention: serverId > 3 - inactiveCount ? abstention : undefined,
    });
    const verdict = {
      header: STATUS.header,
      verdict: "healthy",
      problems: [],
      nodes: [],
      groups: [],
    };
    fake.services.directory.getVerdict = () => Promise.resolve(ok(verdict));
    return [grpcAddress, fake.services] as const;
  });
  const world = { servers: Object.fromEntries(running), endpoints: ["s1:1"] };
  return (await runVerb(new FakeDirectory(), ["status"], world)).out;
}

test("`cluster replace` is offered for one lost volume of three, and not for two", async () => {
  const abstention = { reason: "disowned", details: RELEASED_DETAILS };
  expect(await screenWith(1, abstention)).toMatch(
    /^degraded: server 3 is quarantined\n.*\nserver 3 .*cluster replace`\n {2}cause: .*is gone\n/,
  );
  expect(await screenWith(1, abstention)).toContain("a certificate for that id");
  const screen = await screenWith(2, abstention);
  expect(screen).toMatch(/^no quorum: server 2 is quarantined \(and 1 more\)\n.*\(2 inactive\)/);
  expect(screen).toMatch(/^the root group has no quorum: start .*cluster recover`$/m);
  expect(screen).not.toMatch(/replace|others continue/);
});

test("nor does another inactive server's advice reach the screen without a quorum", async () => {
  const details = "it has another directory; mount that volume, or run `cadastre cluster replace`";
  const abstention = { reason: "notAdmitted", details };
  expect(await screenWith(1, abstention)).toContain("cluster replace");
  const screen = await screenWith(2, abstention);
  expect(screen).toContain("server 2 is out of service: mount that volume\n");
  expect(screen).not.toContain("replace");
});

test("a quarantine that only the peers have heard of replaces the CLI's own finding", () => {
  const status = { ...STATUS, servers: [listedServer(1, true), listedServer(2, false)] };
  const silent = { address: "s2:1", elapsedMs: 0, status: undefined, error: "refused" };
  const ofServer = clusterHealth([
    { ...ANSWER, status },
    { ...silent, rejection: RELEASED_DETAILS },
  ]);
  const ofCli = clusterHealth([{ ...ANSWER, status }, silent]);
  const summaries = (problems: readonly Problem[]): string[] => problems.map((one) => one.summary);
  expect(summaries(ofCli.problems)).toEqual(["server 2 is out of service"]);
  const listed = allProblems(ofCli, ok(ofServer.problems), "none");
  expect(summaries(listed)).toEqual(["server 2 is quarantined"]);
});
