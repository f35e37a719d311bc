// Asks every server of the cluster for itself, with a limit for each, so that a dead one costs a
// row and not the answer: first the endpoints, then the servers that their answers name.
import type { ServerId } from "../../../common/base/brands.ts";
import type { ServerChannel } from "../../../library/client/channel.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { CliError, credentialRemedy, isDenial } from "../../messages/failure.ts";
import type { Connection } from "../../verb-world.ts";
import {
  membersOf,
  type ServerAnswer,
  unaskedAddresses,
} from "../../../directory/verdict/cluster-health.ts";
import { withoutOtherClusters } from "./other-clusters.ts";

const SERVER_TIMEOUT_MS = 2_000;

interface AskOptions {
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  /** The caller only shows a cluster, and takes the first if the endpoints lead to two. */
  readonly onlyShows?: boolean;
  /** These earlier failures stand, and their addresses are not asked again. */
  readonly silent?: readonly ServerAnswer[];
}

/** Throws a CliError if no server answers and one has denied the caller's credential. */
export async function askServers(
  connection: Connection,
  options: AskOptions,
): Promise<readonly ServerAnswer[]> {
  const addresses = [...new Set(connection.endpoints)];
  const { answers, denials } = await askAll(connection, addresses, options);
  const [message] = denials;
  if (message !== undefined && answers.every(({ status }) => status === undefined)) {
    throw new CliError({ message, remedy: credentialRemedy(message), exit: EXIT.denied });
  }
  const rule = { keepsRivals: options.onlyShows !== true };
  const unasked = unaskedAddresses(withoutOtherClusters(answers, rule));
  const others = await askAll(connection, unasked, options);
  return withoutOtherClusters([...answers, ...others.answers], rule);
}

/** Asks for each member that could not be dialled through a server that reaches it. */
export function withRelayed(
  connection: Connection,
  answers: readonly ServerAnswer[],
  options: { readonly timeoutMs: number; readonly nowMs: () => number },
): Promise<ServerAnswer[]> {
  const statuses = answers.flatMap(({ status }) => status ?? []);
  const unheard = [...membersOf(statuses).values()].filter(
    ({ serverId }) => !statuses.some(({ header }) => header.serverId === serverId),
  );
  const relayed = async (answer: ServerAnswer): Promise<ServerAnswer> => {
    const { address, error: dialError } = answer;
    const id = unheard.find(({ grpcAddress }) => grpcAddress === address)?.serverId;
    const via = answers.find(
      ({ status }) =>
        status?.abstention === undefined &&
        status?.servers.some(({ reachable, serverId }) => serverId === id && reachable),
    );
    if (dialError === undefined || via?.status === undefined) return answer;
    const told = await ask(connection.channels(via.address), options, [], id);
    if (told.status?.header.serverId !== id) return answer;
    return { ...told, address, relay: { serverId: via.status.header.serverId, dialError } };
  };
  return Promise.all(answers.map(relayed));
}

/** What a verb that needs one answer says without any. */
export function nobodyAnswers(answers: readonly ServerAnswer[]): CliError {
  return new CliError({
    message: `no server answers (${answers[0]?.error ?? "none is known"})`,
    remedy: "check the endpoints, and that the servers are running",
    exit: EXIT.unavailable,
  });
}

async function askAll(
  connection: Connection,
  addresses: readonly string[],
  options: AskOptions,
): Promise<{ answers: ServerAnswer[]; denials: string[] }> {
  const denials: string[] = [];
  const answers = await Promise.all(
    addresses.map(
      async (address) =>
        options.silent?.find((one) => one.address === address) ??
        (await ask(connection.channels(address), options, denials)),
    ),
  );
  return { answers, denials };
}

async function ask(
  channel: ServerChannel,
  options: { readonly timeoutMs: number; readonly nowMs: () => number },
  denials: string[],
  ofServerId?: ServerId,
): Promise<ServerAnswer> {
  const { address, services } = channel;
  const sentMs = options.nowMs();
  const timeoutMs = Math.min(options.timeoutMs, SERVER_TIMEOUT_MS);
  try {
    const result = await services.cluster.getStatus(ofServerId ? { ofServerId } : {}, {
      timeoutMs,
    });
    const elapsedMs = Math.round(options.nowMs() - sentMs);
    // A router denies this call to everybody, and gives no cause.
    if (!result.ok && isDenial(result.error)) {
      denials.push(result.error.message);
    }
    return result.ok
      ? { address, elapsedMs, status: result.value, error: undefined }
      : { address, elapsedMs, status: undefined, error: result.error.message };
  } finally {
    channel.close();
  }
}
