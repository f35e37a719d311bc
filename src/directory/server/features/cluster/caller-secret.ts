/**
 * Gives an admitted caller the cluster's secret (decision 0140). The first call creates it. It
 * never changes, so from then on any server answers, without a quorum.
 */

import { randomBytes } from "node:crypto";
import { failed, ok } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { callerSecretOf } from "../../../machine/root/caller-secret.ts";
import { askRoot } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Handler, Serving } from "../serving.ts";

export const getCallerSecret: Handler<"getCallerSecret"> = async (groups, _request, context) => {
  const refused = callerSecretOf(groups.rootState) ? undefined : await create(groups, context);
  if (refused !== undefined) return failed(refused);
  const secret = callerSecretOf(groups.rootState) ?? "";
  return ok({ header: headerOf(groups, groups.root.group), secret, keyspaces: [] });
};

async function create(groups: Serving, context: CallContext): Promise<Refusal | undefined> {
  const unread = await readBarrier(groups.root, context);
  if (unread || callerSecretOf(groups.rootState)) return unread;
  const command = { kind: "setCallerSecret", secret: randomBytes(32).toString("hex") } as const;
  const set = await askRoot(groups, { command }, context);
  return set.ok ? readBarrier(groups.root, context) : set.error;
}
