/**
 * What a router answers: watches from its relay, other reads by asking the directory. Changes and
 * the cluster's status are refused, so that its clients stay with the routers that they were given.
 */

import { failed } from "../base/result.ts";
import type { Client } from "../client/client.ts";
import type { Call } from "../client/requests.ts";
import type { Header } from "../wire/api.ts";
import type { ApiServices, DirectoryService, Unary } from "../wire/api-services.ts";
import { methodRows } from "../wire/methods.ts";
import { refusal } from "../wire/refusal.ts";
import { relayedAnswer } from "./upstream.ts";

export function routerServices(client: Client, watch: DirectoryService["watch"]): ApiServices {
  const refusing = refusingServices();
  const { directory, keyspaces } = client;
  return {
    ...refusing,
    directory: {
      lookup: passedOn(directory.lookup),
      lookupBatch: passedOn(directory.lookupBatch),
      getRange: passedOn(directory.getRange),
      listRanges: passedOn(directory.listRanges),
      listNodes: passedOn(directory.listNodes),
      watch,
    },
    keyspaces: { ...refusing.keyspaces, listKeyspaces: passedOn(keyspaces.listKeyspaces) },
  };
}

function passedOn<Request, Answer extends { readonly header: Header }>(
  call: Call<Request, Answer>,
): Unary<Request, Answer> {
  return (request, { signal, timeoutMs }) =>
    relayedAnswer(call(request, { deadlineMs: timeoutMs, signal }));
}

function refusingServices(): ApiServices {
  const denied = refusal("DENIED", "this is a router, which serves only the map; ask a server");
  const services: Record<string, Record<string, Unary<unknown, never>>> = {};
  for (const { method, service } of methodRows()) {
    (services[service] ??= {})[method] = () => Promise.resolve(failed(denied));
  }
  return services as unknown as ApiServices;
}
