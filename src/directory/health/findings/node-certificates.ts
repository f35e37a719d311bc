/**
 * The certificates of storage nodes that are near their end. Only the server that a node connects
 * to sees its certificate, so every server is asked. The answers are not part of a server's status,
 * which a credential for other keyspaces may read.
 */

import { bool, list, struct, text, uint } from "../../../common/base/codec.ts";
import { ok } from "../../../common/base/result.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { CertificateEnd } from "../../../common/wire/rpcs/cluster/status.ts";
import { certificateFinding } from "../forecasts.ts";
import type { Finding } from "../problems.ts";
import { callPeer } from "../../server/peers/failover.ts";
import {
  binaryCodecs,
  type PeerMethod,
  peerMethod,
  PLAIN_QUESTION,
} from "../../server/peers/methods.ts";
import type { Serving } from "../../server/features/serving.ts";

interface NodeCertificate extends CertificateEnd {
  readonly nodeId: string;
}

export const NODE_CERTIFICATES: PeerMethod<object, readonly NodeCertificate[]> = peerMethod({
  name: "NodeCertificates",
  ...PLAIN_QUESTION,
  framing: "held",
  codecs: binaryCodecs<object, readonly NodeCertificate[]>(
    struct({}),
    list(struct<NodeCertificate>({ nodeId: text, remainingMs: uint, isIssuer: bool })),
  ),
  serve: (groups: Serving) => ok(seenHere(groups)),
});

/** A server that does not answer is already a problem of its own. */
export async function nodeCertificateFindings(
  groups: Serving,
  step: CallContext,
): Promise<Finding[]> {
  if (groups.facts.nodeCertificates?.() === undefined) return [];
  const peers = groups.facts
    .servers()
    .filter((one) => one.reachable && one.serverId !== groups.self);
  const answers = await Promise.all(
    peers.map(({ serverId: server }) =>
      callPeer(groups, { server, method: NODE_CERTIFICATES, request: {} }, step),
    ),
  );
  const heard = answers.flatMap((answer) => (answer.ok ? answer.value : []));
  return [...seenHere(groups), ...heard].map((one) => certificateFinding(one.nodeId, one));
}

function seenHere({ facts }: Serving): NodeCertificate[] {
  const seen = Array.from(facts.nodeCertificates?.() ?? [], ([nodeId, end]) => ({
    nodeId,
    ...end,
  }));
  return seen.toSorted((a, b) => a.remainingMs - b.remainingMs).slice(0, ITEMS_MAX);
}
