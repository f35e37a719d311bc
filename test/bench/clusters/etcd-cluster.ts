/**
 * The peer: three members on loopback, with data in a folder of ours and synced writes, as they are
 * by default. Only the compaction of old revisions is left out, as it is on the other side.
 */

import path from "node:path";
import type { Client } from "@grpc/grpc-js";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { type Running, startProgram, versionLine } from "../../kit/processes/child.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { connect } from "../load/connections.ts";
import { callEtcd, MAINTENANCE } from "./etcd-api.ts";

const MEMBERS = 3;
const READY_TIMEOUT_MS = 30_000;
const STATUS_TIMEOUT_MS = 1_000;
const PORTS_PER_MEMBER = 2;
/** 8 GiB, so that many rounds of writes do not run into the default of 2. */
const QUOTA_BYTES = 8 * 1024 ** 3;

export interface EtcdMember {
  readonly name: string;
  readonly address: string;
  readonly args: readonly string[];
  readonly client: Client;
  process: Running;
}

/** Undefined: it is not installed. */
export function etcdVersion(): string | undefined {
  return versionLine("etcd", ["--version"]);
}

export class EtcdCluster {
  readonly members: readonly EtcdMember[];
  readonly #cleanups: Cleanups;

  private constructor(members: readonly EtcdMember[], cleanups: Cleanups) {
    this.members = members;
    this.#cleanups = cleanups;
  }

  /** `tlsOf` gives the files of a holder. With it, every port requires TLS and a certificate. */
  static async start(
    cleanups: Cleanups,
    tlsOf?: (name: string) => TlsOptions,
  ): Promise<EtcdCluster> {
    const folder = temporaryFolder("etcd", cleanups);
    const offsets = Array.from({ length: MEMBERS * PORTS_PER_MEMBER }, (_, at) => at);
    const basePort = await freeBasePort(offsets);
    const members = Array.from({ length: MEMBERS }, (_, at) => {
      const args = memberArgs(folder, basePort, at, tlsOf?.(`server-${at + 1}`));
      const address = clientAddress(basePort, at);
      const process = startProgram("etcd", args, { cleanups, keepsTail: true });
      return { name: `m${at}`, address, args, client: connect(address, tlsOf?.("admin")), process };
    });
    cleanups.add(() => {
      for (const { client } of members) client.close();
      return cluster.stop();
    });
    const cluster = new EtcdCluster(members, cleanups);
    await cluster.waitReady();
    return cluster;
  }

  get addresses(): readonly string[] {
    return this.members.map(({ address }) => address);
  }

  get pids(): readonly number[] {
    return this.members.map(({ process }) => process.pid);
  }

  /** The member that leads, by its own word. */
  async leader(): Promise<EtcdMember> {
    return eventually("etcd has a leader", READY_TIMEOUT_MS, async () => {
      const heard = await Promise.all(this.members.map((member) => statusOf(member)));
      return this.members.find((_, at) => {
        const status = heard[at];
        return status !== undefined && status.header.memberId === status.leader;
      });
    });
  }

  /** Every member answers and knows a leader. */
  async waitReady(): Promise<void> {
    for (const member of this.members) {
      await eventually(`etcd member ${member.name} is ready`, READY_TIMEOUT_MS, async () => {
        if (!member.process.isRunning()) {
          throw new Error(`etcd member ${member.name} ended: ${member.process.output()}`);
        }
        const status = await statusOf(member);
        return status === undefined || status.leader === "0" ? undefined : true;
      });
    }
  }

  /** Starts a member again that has ended, and waits until all are ready. */
  async restart(member: EtcdMember): Promise<void> {
    await member.process.stop("SIGKILL");
    member.process = startProgram("etcd", member.args, {
      cleanups: this.#cleanups,
      keepsTail: true,
    });
    await this.waitReady();
  }

  /** On SIGTERM, the leader would wait for a successor among members that are stopping too. */
  async stop(): Promise<void> {
    await Promise.all(this.members.map(({ process }) => process.stop("SIGKILL")));
  }
}

function clientAddress(basePort: number, at: number): string {
  return `127.0.0.1:${basePort + at * PORTS_PER_MEMBER}`;
}

function memberArgs(folder: string, basePort: number, at: number, tls?: TlsOptions): string[] {
  const scheme = tls === undefined ? "http" : "https";
  const peerUrl = (one: number) => `${scheme}://127.0.0.1:${basePort + one * PORTS_PER_MEMBER + 1}`;
  const clientUrl = `${scheme}://${clientAddress(basePort, at)}`;
  const cluster = Array.from({ length: MEMBERS }, (_, one) => `m${one}=${peerUrl(one)}`);
  const flags = {
    name: `m${at}`,
    "data-dir": path.join(folder, `m${at}`),
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-peer-urls": peerUrl(at),
    "initial-advertise-peer-urls": peerUrl(at),
    "initial-cluster": cluster.join(","),
    "initial-cluster-state": "new",
    "quota-backend-bytes": String(QUOTA_BYTES),
  };
  const files = tls && { "cert-file": tls.cert, "key-file": tls.key, "trusted-ca-file": tls.ca };
  const secured = Object.entries(files ? { ...files, "client-cert-auth": true } : {}).flatMap(
    ([name, value]) => [name, `peer-${name}`].map((flag) => [flag, String(value)]),
  );
  return [...Object.entries(flags), ...secured].map(([name, value]) => `--${name}=${value}`);
}

type Status = Awaited<ReturnType<typeof askStatus>>;

function askStatus({ client }: EtcdMember) {
  return callEtcd(client, MAINTENANCE.Status, {}, STATUS_TIMEOUT_MS);
}

async function statusOf(member: EtcdMember): Promise<Status | undefined> {
  try {
    return await askStatus(member);
  } catch {
    return undefined;
  }
}
