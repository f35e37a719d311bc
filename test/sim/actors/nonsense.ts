/** What an operator may ask for by mistake, and no server may do. */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import type { GroupView } from "../../../src/cli/verbs/cluster/cluster-view.ts";
import type { ClusterService } from "../../../src/common/wire/api-services.ts";
import type { ChangeMembersRequest } from "../../../src/common/wire/api.ts";
import type { ClusterProperties } from "../properties/cluster-properties.ts";
import { must } from "../properties/must.ts";
import type { SimServers } from "../servers/servers.ts";
import type { SimServer } from "../servers/sim-server.ts";
import type { Trace } from "../runner/trace.ts";

const CALL_MS = 3_000;
/** Nobody is ever called so. */
const STRANGER = 60 as ServerId;

interface Asker {
  service(address: string): ClusterService;
}

interface Scene {
  readonly view: GroupView;
  readonly servers: SimServers;
  readonly properties: ClusterProperties;
  readonly prng: Prng;
  readonly trace: Trace;
}

const KINDS = [
  "stale",
  "twoAtOnce",
  "duringTransfer",
  "noLearner",
  "stranger",
  "laggard",
  "withoutQuorum",
  "otherStore",
  "comeBack",
  "removedMember",
] as const;

export async function nonsense(asker: Asker, scene: Scene): Promise<void> {
  const kind = scene.prng.pick(KINDS);
  scene.trace.say(`nonsense: ${kind}`);
  const service = asker.service(scene.view.leaderAddress);
  switch (kind) {
    case "stale":
      return await askStale(service, scene);
    case "twoAtOnce":
      return await askTwoAtOnce(service, scene);
    case "duringTransfer":
      return await askDuringTransfer(service, scene);
    case "noLearner": {
      const promote = [scene.prng.pick(scene.view.membership.voterServerIds)];
      const answer = await service.changeMembers(changeOf(scene, { promote }), CONTEXT);
      must(!answer.ok, 8, "a voter is promoted");
      return;
    }
    case "stranger": {
      const answer = await service.changeMembers(changeOf(scene, { add: [STRANGER] }), CONTEXT);
      must(!answer.ok, 8, "a server that the root does not know becomes a member");
      return;
    }
    case "laggard":
      return await askForLaggard(service, scene);
    case "withoutQuorum":
      return await askWithoutQuorum(service, scene);
    case "otherStore":
      return await askForOtherStore(service, scene.prng.pick(scene.servers.all), scene.properties);
    case "comeBack": {
      const { servers, properties } = scene;
      const past = servers.ids.find((id) => properties.recordOf(id)?.isLeaving === true);
      if (past === undefined) return;
      const answer = await service.changeMembers(changeOf(scene, { add: [past] }), CONTEXT);
      must(!answer.ok, 9, `server ${past} was removed, and is a member again`);
      return;
    }
    case "removedMember": {
      const serverId = scene.prng.pick(scene.view.membership.voterServerIds);
      await service.removeServer({ serverId }, CONTEXT);
    }
  }
}

/** A known server is added again, as if it were new. */
export async function askForOtherStore(
  service: ClusterService,
  { id, address }: SimServer,
  properties: ClusterProperties,
): Promise<void> {
  if (properties.recordOf(id) === undefined) return;
  const server = { serverId: id, grpcAddress: address, peerAddress: address };
  const request = { ...server, httpAddress: address, storeUuid: "another store" };
  const answer = await service.putServer(request, CONTEXT);
  must(!answer.ok, 9, `server ${id} is recorded with another store`);
}

const CONTEXT = { timeoutMs: CALL_MS };

interface Wish {
  readonly add?: readonly ServerId[];
  readonly promote?: readonly ServerId[];
  readonly remove?: readonly ServerId[];
}

function changeOf({ view }: Scene, { add = [], promote = [], remove = [] }: Wish) {
  return {
    group: view.group,
    addServerIds: add,
    promoteServerIds: promote,
    removeServerIds: remove,
    asOf: view.membership.changeCount,
    dryRun: false,
  } satisfies ChangeMembersRequest;
}

/** Made for a configuration that is over. */
async function askStale(service: ClusterService, scene: Scene): Promise<void> {
  const { view, prng, properties } = scene;
  const history = properties.histories.find(({ group }) => group === view.group);
  const committed = history?.configuration.changeCount;
  if (committed === undefined || committed === 0) return;
  const remove = [prng.pick(view.membership.voterServerIds)];
  const asOf = prng.nextInteger(0, committed - 1);
  const answer = await service.changeMembers({ ...changeOf(scene, { remove }), asOf }, CONTEXT);
  must(!answer.ok, 8, `a change for configuration ${asOf} is made of ${committed} or a later one`);
}

/** Two operators look at the same members, and each sends another one away. */
async function askTwoAtOnce(service: ClusterService, scene: Scene): Promise<void> {
  const [one, other, ...more] = scene.view.membership.voterServerIds;
  if (one === undefined || other === undefined || more.length === 0) return;
  const answers = await Promise.all(
    [one, other].map((id) => service.changeMembers(changeOf(scene, { remove: [id] }), CONTEXT)),
  );
  must(!answers.every(({ ok }) => ok), 8, "two changes are made of one configuration");
}

/** Who moves its office appends nothing. */
async function askDuringTransfer(service: ClusterService, scene: Scene): Promise<void> {
  const { group, membership, leaderServerId } = scene.view;
  const toServerId = membership.voterServerIds.find((id) => id !== leaderServerId);
  const remove = [scene.prng.pick(membership.voterServerIds)];
  if (membership.voterServerIds.length <= 2) return;
  await Promise.all([
    service.transferLeader({ group, toServerId }, CONTEXT),
    service.changeMembers(changeOf(scene, { remove }), CONTEXT),
  ]);
}

/** A learner that may lack much. */
async function askForLaggard(service: ClusterService, scene: Scene): Promise<void> {
  const [promote] = scene.view.membership.learnerServerIds;
  if (promote === undefined) return;
  await service.changeMembers(changeOf(scene, { promote: [promote] }), CONTEXT);
}

/** Those that are up are sent away, so that those that are down would be a majority. */
async function askWithoutQuorum(service: ClusterService, scene: Scene): Promise<void> {
  const { view, servers } = scene;
  const { voterServerIds: voters } = view.membership;
  const isUp = (id: ServerId): boolean => servers.get(id).process?.core !== undefined;
  const down = voters.filter((id) => !isUp(id));
  const others = voters.filter((id) => isUp(id) && id !== view.leaderServerId);
  if (down.length === 0 || others.length === 0) return;
  const keep = Math.max(0, down.length - 1);
  const remove = others.slice(0, Math.max(1, others.length - keep + 1));
  await service.changeMembers(changeOf(scene, { remove }), CONTEXT);
}
