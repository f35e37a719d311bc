// Asks every server of the cluster for itself, with a limit for each, so that a dead one costs a
// row and not the answer: first the endpoints, then the servers that their answers name.
import type { ServerId } from "../../../common/base/brands.ts";
import type { ServerChannel } from "../../../library/client/channel.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { CliError, credentialRemedy, isDenial } from "../../messages/failure.ts";
import type { Connection } from "../../verb-world.ts";
import {
  membersOf,
  OTHER_CLUSTER,
  type ServerAnswer,
  unaskedAddresses,
} from "../../../directory/health/cluster-health.ts";
import { isSameCluster } from "../../../common/wire/rpcs/common.ts";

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

// Keeps the answers of other clusters out of a picture of this one. A member's address may lead to
// a server that has lost its data, and an endpoint to one that was started without `cluster.join`.

/**
 * Turns such answers into errors. With `keepsRivals`, an active server stays, so that a verb which
 * changes a cluster can refuse to choose between two. A sole server at a member's address is no
 * rival: that member has lost its data.
 */
function withoutOtherClusters(
  answers: readonly ServerAnswer[],
  { keepsRivals }: { readonly keepsRivals: boolean },
): readonly ServerAnswer[] {
  const active = answers.filter(({ status }) => status && status.abstention === undefined);
  const meant = active.find((one) => !active.some((other) => displaces(one, other)));
  const first = meant ?? active[0];
  if (first === undefined) return answers;
  // A server that has just started does not know its cluster's mark yet.
  const ours =
    [first, ...active].find((one) => one.status?.header.founderMark && !differ(one, first)) ??
    first;
  return answers.map((answer) => {
    const { status } = answer;
    if (status === undefined || !differ(answer, ours)) return answer;
    const isLostMember = status.servers.length === 1 && displaces(answer, ours);
    if (keepsRivals && active.includes(answer) && !isLostMember) return answer;
    const why = status.abstention === undefined ? "" : `: ${status.abstention.details}`;
    const error = `${OTHER_CLUSTER}, ${status.clusterName} (${status.header.clusterId})${why}`;
    return { ...answer, status: undefined, error };
  });
}

function differ({ status: one }: ServerAnswer, { status: other }: ServerAnswer): boolean {
  return one !== undefined && other !== undefined && !isSameCluster(one.header, other.header);
}

/** Whether it answers at an address where the other's cluster expects a member. */
function displaces(one: ServerAnswer, other: ServerAnswer): boolean {
  const members = other.status?.servers ?? [];
  return differ(one, other) && members.some(({ grpcAddress }) => grpcAddress === one.address);
}
