/** The claims of a projected Kubernetes service-account token in the namespace `shop`. */

import { randomUUID } from "node:crypto";
import type { JWTPayload } from "jose";

export function podClaims(account: string, pod: string): JWTPayload {
  const now = Math.floor(Date.now() / 1_000);
  return {
    aud: ["cadastre"],
    iat: now,
    nbf: now,
    iss: "https://kubernetes.default.svc.cluster.local",
    jti: randomUUID(),
    sub: `system:serviceaccount:shop:${account}`,
    "kubernetes.io": {
      namespace: "shop",
      node: { name: "worker-1", uid: randomUUID() },
      pod: { name: pod, uid: randomUUID() },
      serviceaccount: { name: account, uid: randomUUID() },
    },
  };
}
