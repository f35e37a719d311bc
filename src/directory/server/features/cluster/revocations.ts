/**
 * Publishes this server's revocation list (decision 0086). It needs no quorum, so a credential can
 * be revoked everywhere while the cluster has no leader.
 */

import { ok } from "../../../../common/base/result.ts";
import { unlessKnown } from "../../../../common/tls/revocations.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Handler } from "../serving.ts";

export const getRevocations: Handler<"getRevocations"> = (groups, { knownDigests }) => {
  const list = unlessKnown(groups.revocations.published, knownDigests);
  return Promise.resolve(ok({ header: headerOf(groups, groups.root.group), ...list }));
};
