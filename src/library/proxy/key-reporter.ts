/**
 * Reports the key rules of one node or gateway to the cluster, which lists a difference as a
 * problem (decision 0084). Reports are best effort: no request waits for one, and a cluster that is
 * unavailable does not get it. The answers name the owners that others cannot reach.
 */

import type { ReportKeyRulesRequest, Suspect } from "../../common/wire/api.ts";
import { KEY_RULES_REPORT_MS } from "../../common/wire/rpcs/cluster/problems.ts";
import { linkAborts, sleep } from "../client/wait.ts";
import type { Host } from "../host/host.ts";
import { processName } from "../host/process-name.ts";
import type { KeySource } from "../request/key/reader.ts";
import { keyRulesOf, keyWarnings } from "../request/key/rules.ts";

interface Parts extends Pick<ReportKeyRulesRequest, "keyspace" | "node"> {
  readonly host: Pick<Host, "client" | "timers">;
  readonly warn: (error: unknown) => void;
}

interface Witness {
  tryOwners(suspects: readonly Suspect[]): void;
}

export class KeyRuleReporter {
  readonly #parts: Parts;
  readonly #sources: KeySource[] = [];
  readonly #witnesses: Witness[] = [];
  readonly #warned = new Set<string>();
  #repeating = new AbortController();
  /** Each report waits for the one before it, so that the newest arrives last. */
  #sent: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Takes valid sources. Those of all calls count together, as an application's routes do. */
  add(key: KeySource | readonly KeySource[], witness: Witness): void {
    this.#witnesses.push(witness);
    this.#sources.push(...[key].flat());
    for (const warning of keyWarnings(key)) {
      if (this.#warned.has(warning)) continue;
      this.#warned.add(warning);
      // A stack trace in the log would make this advice look like a crash.
      this.#parts.warn(Object.assign(new Error(warning), { stack: warning }));
    }
    if (this.#isStopped) return;
    this.#repeating.abort();
    this.#repeating = new AbortController();
    void this.#repeat(this.#repeating.signal);
  }

  /** A node's report ends with its session, and a gateway withdraws its own. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#repeating.abort();
    if (this.#parts.node === undefined) void this.#report(true);
  }

  async #repeat(replaced: AbortSignal): Promise<void> {
    const { client, timers } = this.#parts.host;
    const link = linkAborts(replaced, client.closed);
    // An application mounts its middlewares in one turn, and only all of them are its rules.
    await sleep(timers, 0, link.signal);
    while (!link.signal.aborted) {
      await this.#report(false);
      await sleep(timers, KEY_RULES_REPORT_MS, link.signal);
    }
    link.release();
  }

  #report(isWithdrawn: boolean): Promise<void> {
    const { host, keyspace, node } = this.#parts;
    const rules = keyRulesOf(this.#sources) ?? [];
    const gateway = node === undefined ? processName() : undefined;
    const report = { keyspace, node, gateway, rules, isWithdrawn };
    const send = async (): Promise<void> => {
      let answer = await host.client.directory.reportKeyRules(report);
      // A follower's answer names the leader, so the second call reaches it.
      if (!answer.isLeader) answer = await host.client.directory.reportKeyRules(report);
      for (const witness of this.#witnesses) witness.tryOwners(answer.suspects ?? []);
    };
    this.#sent = this.#sent.then(send).catch(() => {});
    return this.#sent;
  }
}
