/**
 * Records the logs of one cluster version. Their digests come from the release that introduced the
 * version, so a replay on today's machines is compared with another program. Record a version
 * again only while it is unreleased.
 *
 * The entries are those of the unit tests, saved by capture.ts. A request that the version lacks
 * becomes a noop, which keeps the later revisions. docs/internals/testing.md has the commands.
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { brotliCompressSync } from "node:zlib";
import { CLUSTER_VERSIONS, moduleOf, releasedBuild, RELEASES } from "../../kit/processes/builds.ts";
import { catalogOf, fileOf, formOfRequest, type Log, MACHINES } from "./logs.ts";
import { replay, requestOf, snapshotOf, startOf } from "./logs.ts";
import { raiseTo } from "../../../src/directory/machine/root/servers.ts";
import { claimsOf } from "../../../src/directory/machine/shard/restore/claims.ts";

interface Candidate {
  readonly log: Log;
  /** What each entry shows: its form, its outcome, and the fields that it changes. */
  readonly shown: readonly (readonly string[])[];
}

/** What a new entry has left behind shows in those that follow. */
const TAIL = 20;

const [folder = "", ...versions] = process.argv.slice(2);
const lines = readdirSync(folder).flatMap((file) =>
  readFileSync(path.join(folder, file), "utf8").split("\n").slice(0, -1),
);
const captured = [...new Set(lines)].map((line) => JSON.parse(line) as Log);

for (const version of versions.map(Number)) {
  const machines = await machinesOf(version);
  const chosen = choose(captured.flatMap((log) => lower(log, version, machines) ?? []));
  const logs = chosen.map((log) => ({ ...log, digests: replay(log, machines) }));
  writeFileSync(fileOf(version), brotliCompressSync(JSON.stringify(logs)));
  const entries = logs.flatMap((log) => log.entries).length;
  process.stdout.write(`version ${version}: ${logs.length} logs with ${entries} entries\n`);
}

async function machinesOf(version: number): Promise<typeof MACHINES> {
  const release = RELEASES.find((one) => CLUSTER_VERSIONS[one] >= version);
  if (release === undefined) return MACHINES;
  const build = await releasedBuild(release);
  const load = (name: string): typeof MACHINES => moduleOf(build, `machine/${name}/machine.js`);
  return { ...load("root"), ...load("shard") };
}

/** The log as a cluster at this version could have it. It ends before an entry that cannot be. */
function lower(from: Log, version: number, release: typeof MACHINES): Candidate | undefined {
  const [entries, shown]: [Log["entries"], string[][]] = [[], []];
  let { start } = from;
  try {
    const [machine, reader] = [startOf(from), startOf({ ...from, start: "" }, release)];
    // A test of the root alone uses later commands without raising the version.
    const isRaised = (): boolean =>
      from.entries.some(([, text]) => requestOf(machine, text)?.command.kind === "raiseVersion");
    if (machine.state.version > version || (from.group === 0 && !isRaised())) {
      machine.state.version = version;
      if (version < 4) dropClaims(claimsOf(machine.state));
      start = snapshotOf(machine);
      startOf({ ...from, start }, release);
    }
    for (const [meta, text] of from.entries) {
      const lowered = lowerRequest(from, requestOf(machine, text), version);
      const isKnown = lowered && reader.decodeRequest(machine.encodeRequest(lowered)).ok;
      const request = isKnown ? lowered : undefined;
      const form = request ? formOfRequest(from, request) : "noop";
      const { answer, events } = machine.apply(meta, request);
      if (machine.state.version > version) break;
      if (from.group === 0) machine.digest();
      entries.push([meta, request ? machine.encodeRequest(request).toBase64() : ""]);
      const facts = [wordsOf(request ?? {}), wordsOf(answer?.result ?? {}), ...events.map(wordsOf)];
      shown.push(facts.map((fact) => `${form} at ${machine.state.version}: ${fact}`));
    }
  } catch {
    // The test had set the state by hand, or the snapshot has records of a later version.
  }
  return entries.length === 0 ? undefined : { log: { ...from, start, entries }, shown };
}

/** A restore kept none before version 4. */
function dropClaims(tables: ReturnType<typeof claimsOf>): void {
  tables.rules = undefined;
  tables.names.clear();
  tables.segments.clear();
}

type Request = ReturnType<typeof requestOf>;

function lowerRequest(log: Log, request: Request, version: number): Request {
  if (request === undefined) return undefined;
  let { command } = request;
  if (command.kind === "raiseVersion") command = raiseTo(version, command.serverIds);
  if (catalogOf(log).versionOf(command) > version) return undefined;
  if (log.group === 0 || version < 3) return { requestId: request.requestId, command };
  return { ...request, command, wallMs: 1, version: version < 4 ? undefined : version };
}

/** The kind and reason of a value, and which of its fields are set. */
function wordsOf(value: object): string {
  const { kind, reason } = value as { kind?: string; reason?: string };
  const set = Object.entries(value).filter(([, one]) => one && (one as string).length !== 0);
  return [kind, kind && reason, ...set.map(([name]) => name)].join();
}

/** Short logs first, and of each only as much as shows something new. */
function choose(candidates: readonly Candidate[]): Log[] {
  const seen = new Set<string>();
  return candidates
    .toSorted((a, b) => a.log.entries.length - b.log.entries.length)
    .flatMap(({ log, shown }) => {
      const length = shown.findLastIndex((facts) => facts.some((fact) => !seen.has(fact))) + 1;
      for (const fact of shown.flat()) seen.add(fact);
      return length === 0 ? [] : [{ ...log, entries: log.entries.slice(0, length + TAIL) }];
    });
}
