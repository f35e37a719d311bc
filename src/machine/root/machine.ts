/**
 * The root as a replicated machine: cluster identity, keyspaces and the coarse map, storage nodes.
 *
 * Nothing here expires: leases live in the shards. Work that spans root and shard is a recorded
 * sequence of single-group entries (law 28): a keyspace is recorded "creating" here, its range is
 * made in the shard, and it is marked "ready" here, each step idempotent.
 */

import { assert } from "../../base/assert.ts";
import { type Bytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { type GroupId, type Revision, revisionOf, ROOT_GROUP } from "../../base/brands.ts";
import { decode, encode } from "../../base/codec.ts";
import type { Result } from "../../base/result.ts";
import { digestOfCut } from "../common/snapshot/record-cut.ts";
import { RecordRestore } from "../common/snapshot/record-restore.ts";
import { answerOnce } from "../common/requests/answer-once.ts";
import type {
  AppliedEntry,
  EntryMeta,
  GroupMachine,
  SnapshotCut,
  SnapshotRestore,
} from "../group.ts";
import {
  type CreateKeyspace,
  type DeleteKeyspace,
  type InitCluster,
  type MarkKeyspaceReady,
  refuse,
  type RootAnswer,
  rootAnswerCodec,
  type RootCommand,
  rootCommandCodec,
  type RootEvent,
  type RootRequest,
  rootRequestCodec,
  type RootResult,
  type UpdateKeyspace,
} from "./commands.ts";
import { drainNode, registerNode, removeNode, setAddresses } from "./nodes.ts";
import { addServer, bornServers, raiseVersion, recordStore, removeServer } from "./servers.ts";
import { openRootCut, ROOT_FORM, RootBuilder } from "./snapshot.ts";
import { emptyRoot, keyspaceProfile, type RootState } from "./state.ts";
import type { KeyspaceRecord } from "./types.ts";

/**
 * The root is small enough for every client to hold (law 27), and the lease terms of all keyspaces
 * fit one answer.
 */
export const KEYSPACES_MAX = 1_000;

export class RootMachine implements GroupMachine<RootRequest, RootAnswer, RootEvent> {
  readonly group: GroupId = ROOT_GROUP;
  #state: RootState;
  #events: RootEvent[] = [];

  constructor(generation = 0) {
    this.#state = emptyRoot(generation);
  }

  /**
   * To be read by views and checkers; only apply() changes it. A restored snapshot puts another
   * object in its place: hold the machine, not its state.
   */
  get state(): RootState {
    return this.#state;
  }

  get revision(): Revision {
    return this.state.revision;
  }

  apply(meta: EntryMeta, request: RootRequest | undefined): AppliedEntry<RootAnswer, RootEvent> {
    const { state } = this;
    const revision = revisionOf(state.generation, meta.index);
    assert(revision === state.revision + 1, "entries are applied one after the other");
    assert(meta.timeMs >= state.timeMs, "log time never goes back (law 7)");
    state.revision = revision;
    state.timeMs = meta.timeMs;
    this.#events = [];
    state.requests.pass(meta.timeMs, revision);
    const answer = request === undefined ? undefined : this.#answer(request);
    return { revision, answer, events: this.#events };
  }

  nextDueMs(): undefined {
    return undefined;
  }

  expireRequest(): undefined {
    return undefined;
  }

  openCut(pieceBytes?: number): SnapshotCut {
    return openRootCut(this.#state, pieceBytes);
  }

  beginRestore(): SnapshotRestore {
    const { generation } = this.#state;
    const builder = new RootBuilder(generation, (state) => {
      this.#state = state;
    });
    return new RecordRestore(ROOT_FORM, { group: ROOT_GROUP, generation }, builder);
  }

  digest(): string {
    return digestOfCut(this.openCut());
  }

  encodeRequest(request: RootRequest): Bytes {
    return encode(rootRequestCodec, request);
  }

  decodeRequest(bytes: Bytes): Result<RootRequest, string> {
    return decode(rootRequestCodec, bytes);
  }

  encodeAnswer(answer: RootAnswer): Bytes {
    return encode(rootAnswerCodec, answer);
  }

  decodeAnswer(bytes: Bytes): Result<RootAnswer, string> {
    return decode(rootAnswerCodec, bytes);
  }

  #answer(request: RootRequest): RootAnswer {
    const { requestId, command } = request;
    return answerOnce(this.state.requests, {
      requestId,
      revision: this.state.revision,
      effect: () => encode(rootCommandCodec, command),
      run: () => this.#run(command),
      refuse: (reason, clientId) => refuse(reason, clientId),
    });
  }

  #run(command: RootCommand): RootResult {
    switch (command.kind) {
      case "initCluster":
        return this.#initCluster(command);
      case "createKeyspace":
        return this.#createKeyspace(command);
      case "markKeyspaceReady":
        return this.#markKeyspaceReady(command);
      case "updateKeyspace":
        return this.#updateKeyspace(command);
      case "registerNode":
        return registerNode(this.state, command, this.#events);
      case "setAddresses":
        return setAddresses(this.state, command);
      case "drainNode":
        return drainNode(this.state, command);
      case "removeNode":
        return removeNode(this.state, command);
      case "deleteKeyspace":
        return this.#deleteKeyspace(command);
      case "raiseVersion":
        return raiseVersion(this.state, command);
      case "addServer":
        return addServer(this.state, command, this.#events);
      case "recordStore":
        return recordStore(this.state, command, this.#events);
      case "removeServer":
        return removeServer(this.state, command, this.#events);
    }
  }

  #initCluster({ cluster }: InitCluster): RootResult {
    if (this.state.cluster === undefined) {
      this.state.cluster = cluster;
      bornServers(this.state, cluster.servers);
      this.#events.push({ kind: "clusterInitialised", cluster });
    }
    return { kind: "done" };
  }

  #createKeyspace({ settings, group, profile }: CreateKeyspace): RootResult {
    const { state } = this;
    if (state.cluster === undefined) return refuse("clusterNotInitialised", settings.name);
    if (!state.cluster.shardGroups.includes(group)) return refuse("groupNotFound", String(group));
    if (state.keyspaceIds.has(settings.name)) return refuse("keyspaceExists", settings.name);
    if (state.keyspaces.size >= KEYSPACES_MAX) return refuse("tooManyKeyspaces", settings.name);
    const keyspaceId = ++state.lastKeyspaceId;
    const keyspace: KeyspaceRecord = {
      keyspaceId,
      settings,
      state: "creating",
      spans: [{ startKey: EMPTY_BYTES, endKey: undefined, group }],
      createdRevision: state.revision,
    };
    state.keyspaceIds.set(settings.name, keyspaceId);
    if (profile !== undefined) state.keyspaceProfiles.set(keyspaceId, profile);
    this.#putKeyspace(keyspace);
    return { kind: "keyspaceRecorded", keyspace };
  }

  #markKeyspaceReady({ keyspaceId }: MarkKeyspaceReady): RootResult {
    const keyspace = this.state.keyspaces.get(keyspaceId);
    if (keyspace === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
    if (keyspace.state === "creating") this.#putKeyspace({ ...keyspace, state: "ready" });
    const profile = this.state.keyspaceProfiles.get(keyspaceId);
    if (profile) this.state.keyspaceProfiles.set(keyspaceId, { ...profile, splitKeys: [] });
    return { kind: "done" };
  }

  #updateKeyspace(command: UpdateKeyspace): RootResult {
    const { keyspaceId, leaseDurationMs, renewIntervalMs, policy } = command;
    const known = this.state.keyspaces.get(keyspaceId);
    if (known === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
    if (policy !== undefined) {
      const profile = { ...keyspaceProfile(this.state, keyspaceId), policy };
      this.state.keyspaceProfiles.set(keyspaceId, profile);
      if (leaseDurationMs === 0) return { kind: "keyspaceRecorded", keyspace: known };
    }
    const { settings } = known;
    const isSame =
      settings.leaseDurationMs === leaseDurationMs && settings.renewIntervalMs === renewIntervalMs;
    if (isSame) return { kind: "keyspaceRecorded", keyspace: known };
    const keyspace = { ...known, settings: { ...settings, leaseDurationMs, renewIntervalMs } };
    this.state.keyspaceUpdates.set(keyspaceId, this.state.revision);
    this.#putKeyspace(keyspace);
    return { kind: "keyspaceRecorded", keyspace };
  }

  #deleteKeyspace({ keyspaceId, step }: DeleteKeyspace): RootResult {
    const { state } = this;
    const keyspace = state.keyspaces.get(keyspaceId);
    if (keyspace === undefined) return { kind: "done" };
    // The shard relies on keyspaces being made in the order of their ids, without gaps.
    if (keyspace.state !== "ready") return refuse("keyspaceNotFound", String(keyspaceId));
    const profile = keyspaceProfile(state, keyspaceId);
    if (step === "deleting") {
      state.keyspaceProfiles.set(keyspaceId, { ...profile, isDeleting: true });
    } else if (profile.isDeleting) {
      state.keyspaces.delete(keyspaceId);
      state.keyspaceIds.delete(keyspace.settings.name);
      state.keyspaceUpdates.delete(keyspaceId);
      state.keyspaceProfiles.delete(keyspaceId);
    }
    return { kind: "done" };
  }

  #putKeyspace(keyspace: KeyspaceRecord): void {
    this.state.keyspaces.set(keyspace.keyspaceId, keyspace);
    this.#events.push({ kind: "keyspaceChanged", keyspace });
  }
}
