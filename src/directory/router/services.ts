/**
 * What a router answers: watches from its relay, other reads as reads.ts decides. Changes and
 * the cluster's status are refused, so that its clients stay with the routers that they were given.
 */

import { ROOT_GROUP } from "../../common/base/brands.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { unlessKnown } from "../../common/tls/revocations.ts";
import type { CallerSecretAnswer, Refusal, RevocationsAnswer } from "../../common/wire/api.ts";
import { CallerSecret } from "../../library/client/calls/caller-secret.ts";
import type { RevocationFeed } from "../../library/client/grpc/revocation-feed.ts";
import { countdown } from "../server/peers/countdown.ts";
import type { ApiServices, CallContext, DirectoryService } from "../../common/wire/api-services.ts";
import { byMethod } from "../../common/wire/methods.ts";
import { refusal } from "../../common/wire/refusal.ts";
import type { Reads } from "./reads.ts";
import { notHeard, relayedHeader, type Upstream } from "./upstream.ts";

const ASK_AGAIN_MS = 1_000;

export function routerServices(
  reads: Reads,
  watch: DirectoryService["watch"],
  upstream: Pick<Upstream, "client" | "clock" | "timers">,
  revocations?: RevocationFeed,
): ApiServices {
  const refusing = refusingServices();
  const timed = (context: CallContext): CallContext => countdown(upstream, context);
  return {
    ...refusing,
    directory: {
      ...refusing.directory,
      lookup: (request, context) => reads.lookup(request, timed(context)),
      lookupBatch: (request, context) => reads.lookupBatch(request, timed(context)),
      getRange: (request, context) => reads.getRange(request, timed(context)),
      listRanges: (request, context) => reads.listRanges(request, timed(context)),
      listNodes: (request, context) => reads.listNodes(request, timed(context)),
      reportUnreachable: (request, context) => reads.reportUnreachable(request, timed(context)),
      reportKeyRules: (request, context) => reads.reportKeyRules(request, timed(context)),
      reportLinks: (request, context) => reads.reportLinks(request, timed(context)),
      getCallerSecret: () => relayedSecret(upstream),
      watch,
    },
    keyspaces: {
      ...refusing.keyspaces,
      listKeyspaces: (request, context) => reads.listKeyspaces(request, timed(context)),
    },
    cluster: {
      ...refusing.cluster,
      ...(revocations && {
        getRevocations: ({ knownDigests }) => relayedRevocations(revocations, knownDigests),
      }),
    },
  };
}

async function relayedSecret(
  upstream: Pick<Upstream, "client" | "clock" | "timers">,
): Promise<Result<CallerSecretAnswer, Refusal>> {
  const copy = CallerSecret.of(upstream);
  copy.refresh(upstream.client.seenRevision(ROOT_GROUP) ?? 0, ASK_AGAIN_MS);
  await copy.whenAsked();
  const { latest } = copy;
  return latest ? ok({ ...latest, header: relayedHeader(latest.header) }) : failed(notHeard());
}

/** The router answers from its copy, so that its clients cost the servers nothing. */
async function relayedRevocations(
  feed: RevocationFeed,
  knownDigests: readonly string[],
): Promise<Result<RevocationsAnswer, Refusal>> {
  await feed.whenTried();
  const { latest } = feed;
  if (latest !== undefined) {
    return ok({ header: relayedHeader(latest.header), ...unlessKnown(latest, knownDigests) });
  }
  const message = "this router's servers refuse to give their revocation list; see its log";
  return failed(feed.isWithheld ? refusal("INTERNAL", message) : notHeard());
}

function refusingServices(): ApiServices {
  const denied = refusal("DENIED", "this is a router, which serves only the map; ask a server");
  const unary = (): Promise<unknown> => Promise.resolve(failed(denied));
  async function* stream(): AsyncGenerator {
    yield failed(denied);
  }
  return byMethod(({ row }) => (row.kind === "unary" ? unary : stream));
}
