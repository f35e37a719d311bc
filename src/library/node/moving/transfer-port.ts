/**
 * Where a mover listens, what it advertises, and whether other nodes will accept it there.
 */

import { identityText } from "../../../common/tls/identity.ts";
import type { TlsFiles } from "../../../common/tls/tls-files.ts";
import { withoutScheme } from "../../request/address.ts";
import type { JoinOptions } from "../join-options.ts";
import { missingKeyUsage } from "../../../common/tls/chain.ts";

const WILDCARD = /^(?:0\.0\.0\.0|\[[0:]+\])$/;

/** Port 0 in `advertised` stands for the port that is bound. Throws a TypeError. */
export function transferAddressesOf(options: JoinOptions): Record<"bound" | "advertised", string> {
  const { transferAddress, advertisedTransferAddress: given } = options;
  const address = withoutScheme(options.address);
  const bound = transferAddress ?? `${hostOf(address)}:${given === undefined ? 0 : portOf(given)}`;
  if (given === undefined) {
    const host = hostOf(WILDCARD.test(hostOf(bound)) ? address : bound);
    return { bound, advertised: `${host}:${portOf(bound)}` };
  }
  if (WILDCARD.test(hostOf(given))) {
    throw new TypeError(`advertisedTransferAddress is ${given}; give a host that others can dial`);
  }
  if (portOf(bound) === 0 && portOf(given) !== 0) {
    throw new TypeError("advertisedTransferAddress has a fixed port; give transferAddress one too");
  }
  return { bound, advertised: given };
}

/** Why other movers will reject this node's certificate, although the cluster accepts the node. */
export function certificateProblem(files: TlsFiles, nodeId: string): string | undefined {
  const { certificate, identity } = files.current;
  const cannot = `node ${nodeId} cannot exchange data with other nodes: ${files.paths.cert}`;
  if (identity !== undefined && identity.name !== nodeId) {
    return `${cannot} is for ${identityText(identity)}; issue one for node/${nodeId}`;
  }
  const missing = certificate && missingKeyUsage(certificate);
  return missing && `${cannot} lacks the key usage ${missing}; issue one that has it`;
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(":"));
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}
