/**
 * The positions of the storage nodes' stores (law 57): logging one, and telling a starting node.
 */

import { ok } from "../../../../common/base/result.ts";
import type * as api from "../../../../common/wire/api.ts";
import { storePositionsOf } from "../../../machine/root/registry/store-positions.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { askRoot } from "../../calls/group-calls.ts";
import type { Handler } from "../serving.ts";

const PAUSE_MS = 5_000;
/** However large the fleet is, its positions take at most 50 entries a second. */
const PAUSE_MS_PER_NODE = 20;

export const logStorePosition: Handler<"logStorePosition"> = async (groups, request, context) => {
  const { isFinal, owner, position } = request;
  const pauseMs = Math.max(PAUSE_MS, PAUSE_MS_PER_NODE * storePositionsOf(groups.rootState).size);
  const command = { kind: "logStorePosition", ...owner, position, isFinal } as const;
  const answered = await askRoot(groups, { command }, context);
  return answered.ok ? ok({ header: answered.value.header, isLogged: true, pauseMs }) : answered;
};

export function storePositionFor(
  root: RootState,
  { dataUuid, nodeId }: { readonly nodeId: string; readonly dataUuid: string },
): Pick<api.CheckLineageAnswer, "storePosition"> {
  const [node, logged] = [root.nodes.get(nodeId), storePositionsOf(root).get(nodeId)];
  if (logged === undefined || node?.dataUuid !== dataUuid) return {};
  const { incarnation, isFinal, position } = logged;
  return {
    storePosition: { incarnation, position, isFinal: isFinal && incarnation === node.incarnation },
  };
}
