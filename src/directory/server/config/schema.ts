// The shape of a server's configuration, its bounds and its defaults. Unknown keys are refused by
// load.ts, which also merges the sources and names the source in every error.
import { FIRST_VERSION, SUPPORTED_VERSION } from "../../../common/base/cluster-version.ts";
import { SHARDS_MAX } from "../../../common/wire/limits.ts";
import { z } from "zod";
import {
  authSchema,
  type AuthSection,
  type SecuritySettings,
  tlsSchema,
  type TlsSection,
} from "./security.ts";

/** Ports of 0 (any free one) are for tests and only where this server listens itself. */
const ADDRESS = /^(?:\[[0-9a-fA-F:.]+\]|[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?):(\d{1,5})$/;
const PORT_MAX = 65_535;
const SERVER_ID_MAX = 2 ** 31 - 1;

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export const LOG_FORMATS = ["pretty", "json"] as const;

/** The sources merged and checked, before the relations between the values are. */
export interface MergedConfig {
  readonly server: { readonly id: number; readonly dataDir: string };
  readonly listen: Partial<Record<keyof ServerAddresses, string | undefined>>;
  readonly cluster: {
    readonly name: string;
    readonly id?: string | undefined;
    readonly servers?: readonly ClusterServer[] | undefined;
    readonly join: boolean;
  };
  readonly log: ServerConfig["log"];
  readonly raft: ServerConfig["raft"];
  readonly storage: ServerConfig["storage"];
  readonly shards: number;
  readonly splitAboveRanges: number;
  readonly shardReplicas: number;
  readonly maxClusterVersion?: number;
  readonly development?: boolean;
  readonly limits: ClientLimits;
  readonly nodes: NodeSettings;
  readonly backup: BackupSettings;
  readonly integrity: IntegritySettings;
  readonly insecure: boolean;
  readonly credentials?: string;
  readonly tls: TlsSection;
  readonly auth: AuthSection;
  readonly http: HttpSettings;
}

export interface HttpSettings {
  /** Further host names. Without this list, only requests without TLS have their name checked. */
  readonly allowedHosts?: readonly string[];
}

export interface NodeSettings {
  /**
   * Storage nodes without a session for so long are removed. 0: never. Absent: nodes that left
   * cleanly go after an hour, and other absent ones when the registry is full.
   */
  readonly expireAfterMs?: number;
}

export interface BackupSettings {
  /** Absent: this server takes no backups. */
  readonly dir?: string;
  readonly everyMs: number;
  /** How many of its own backups the server keeps. */
  readonly keep: number;
}

export interface IntegritySettings {
  /** 0: this server starts no comparison of state digests. */
  readonly checkEveryMs: number;
}

/** What clients may hold on the gRPC port. The port has a default for each that is left out. */
export interface ClientLimits {
  readonly connectionsMax?: number;
  readonly streamsMax?: number;
  readonly streamsPerConnectionMax?: number;
  readonly watchesMax?: number;
  readonly watchesPerConnectionMax?: number;
  readonly bufferedBytesMax?: number;
  readonly bufferedBytesPerConnectionMax?: number;
}

export type ServerAddresses = {
  readonly grpc: string;
  readonly peer: string;
  readonly http: string;
};

export type ClusterServer = { readonly id: number } & ServerAddresses;

/** Complete and consistent; what a server starts from. */
export interface ServerConfig {
  readonly server: { readonly id: number; readonly dataDir: string };
  /** Where this server listens, "host:port". */
  readonly listen: ServerAddresses;
  readonly cluster: {
    readonly name: string;
    /** 32 hex digits. A data directory that has an id of its own must have this one. */
    readonly id: string;
    /** False: derived from name and servers, because the configuration gave none. */
    readonly isIdGiven: boolean;
    /**
     * What the cluster is born with: 1, 3, 5, 7 or 9, this one among them, ascending by id. For
     * a server that joins later: this one, and others of the cluster.
     */
    readonly servers: readonly ClusterServer[];
    /** A new server of a cluster that exists: in no group until an operator adds it. */
    readonly join: boolean;
  };
  readonly log: {
    readonly level: (typeof LOG_LEVELS)[number];
    readonly format: (typeof LOG_FORMATS)[number];
  };
  readonly raft: {
    readonly tickMs: number;
    readonly electionTimeoutTicksMin: number;
    readonly electionTimeoutTicksMax: number;
    readonly heartbeatTicks: number;
    /** Linearizable reads trust the clocks in place of a round of heartbeats (decision 0023). */
    readonly leaseReads: boolean;
  };
  readonly storage: {
    /** Bytes of entries between two checkpoints of a group, or its state's if that is larger. */
    readonly checkpointBytesMin: number;
    /** Bytes of entries that a group keeps behind a checkpoint, for servers that lag a little. */
    readonly logTrailingBytes: number;
    /** At most so fast are snapshots sent to other servers, all of them together. */
    readonly snapshotBytesPerSecond: number;
  };
  /** Metadata shards that a first start makes, beside the root. */
  readonly shards: number;
  /** After the opt-in to several shards, a shard with more ranges splits. 0: never. */
  readonly splitAboveRanges?: number;
  /** Servers for each shard. 0: by the size of the cluster at its first start. */
  readonly shardReplicas?: number;
  /** The cluster version does not rise above it while this server is a member. */
  readonly maxClusterVersion?: number;
  /** State without `replicas` takes writes on one node, and a shared machine is no problem. */
  readonly development?: boolean;
  /** `ownHosts` are the names in this configuration, which `status` and the console show. */
  readonly http?: HttpSettings & { readonly ownHosts?: readonly string[] };
  readonly limits?: ClientLimits;
  readonly nodes?: NodeSettings;
  readonly backup?: BackupSettings;
  readonly integrity?: IntegritySettings;
  /** Absent: no TLS, and every caller may do everything. */
  readonly security?: SecuritySettings;
  /** The consent to listen beyond loopback while callers without TLS are admitted. */
  readonly insecure?: boolean;
  /** What the server states in its status. It is set once the addresses have been resolved. */
  readonly exposure?: "loopback" | "open";
}

const KIB = 1_024;
const GIB = 1_073_741_824;

/**
 * What holds when no source says anything. Elections after 0.6 to 1.2 s. A restart replays at most
 * the entries of one checkpoint interval, and memory holds as many beside the trailing ones. While
 * states are smaller than 4 MiB that is 4 MiB: one to two seconds' work if all of it are renewals
 * and single grants, the smallest there are. A checkpoint is a small fraction of that.
 */
export const CONFIG_DEFAULTS = {
  server: {},
  listen: {},
  cluster: { name: "cadastre", join: false },
  log: { level: "info", format: "json" },
  raft: {
    tickMs: 50,
    electionTimeoutTicksMin: 12,
    electionTimeoutTicksMax: 24,
    heartbeatTicks: 1,
    leaseReads: false,
  },
  storage: {
    checkpointBytesMin: 4_194_304,
    logTrailingBytes: 8_388_608,
    snapshotBytesPerSecond: 33_554_432,
  },
  shards: 1,
  shardReplicas: 0,
  splitAboveRanges: 1_000_000,
  limits: {},
  nodes: {},
  backup: { everyMs: 3_600_000, keep: 24 },
  integrity: { checkEveryMs: 600_000 },
  insecure: false,
  tls: {},
  auth: {},
  http: {},
} as const;

const QUOTE_IT = "must be text; YAML reads bare digits as a number, so put it in quotes";

const serverIdSchema = z.int().min(1).max(SERVER_ID_MAX);

const clusterServerSchema = z.strictObject({
  id: serverIdSchema,
  grpc: addressFrom(1),
  peer: addressFrom(1),
  http: addressFrom(1),
});

const countSchema = z.int().min(1).max(1_000_000).exactOptional();
/** Room for the largest request and the largest answer. */
const bufferSchema = z
  .int()
  .min(4_096 * KIB)
  .max(64 * GIB)
  .exactOptional();

export const limitsSchema: z.ZodType<ClientLimits> = z.strictObject({
  connectionsMax: countSchema,
  streamsMax: countSchema,
  streamsPerConnectionMax: countSchema,
  watchesMax: countSchema,
  watchesPerConnectionMax: countSchema,
  bufferedBytesMax: bufferSchema,
  bufferedBytesPerConnectionMax: bufferSchema,
});

const hostSchema = z
  .string()
  .max(253)
  .regex(
    /^(?:\*|(?:\*\.)?[\w-]+(?:\.[\w-]+)*\.?)$/,
    "must be a host name or *.DOMAIN, without a port",
  );

export const httpSchema: z.ZodType<HttpSettings> = z.strictObject({
  allowedHosts: z.array(hostSchema).max(256).exactOptional(),
});

export const insecureSchema: z.ZodType<boolean> = z.boolean("must be true or false");

const schema = z.strictObject({
  server: z.strictObject({ id: serverIdSchema, dataDir: z.string().min(1) }),
  listen: z.strictObject({
    grpc: addressFrom(0).optional(),
    peer: addressFrom(0).optional(),
    http: addressFrom(0).optional(),
  }),
  cluster: z.strictObject({
    name: z
      .string()
      .regex(/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/, "must be a-z, 0-9 and -, at most 63 long"),
    id: z
      .string(QUOTE_IT)
      .regex(/^[0-9a-f]{32}$/, "must be 32 hex digits in lower case")
      .optional(),
    servers: z.array(clusterServerSchema).min(1).optional(),
    join: z.boolean(),
  }),
  log: z.strictObject({ level: z.enum(LOG_LEVELS), format: z.enum(LOG_FORMATS) }),
  raft: z.strictObject({
    tickMs: z.int().min(5).max(1_000),
    electionTimeoutTicksMin: z.int().min(1).max(1_000),
    electionTimeoutTicksMax: z.int().min(2).max(2_000),
    heartbeatTicks: z.int().min(1).max(100),
    leaseReads: z.boolean(),
  }),
  storage: z.strictObject({
    checkpointBytesMin: z
      .int()
      .min(KIB)
      .max(4 * GIB),
    logTrailingBytes: z
      .int()
      .min(0)
      .max(4 * GIB),
    // A chunk of a snapshot must come well before its receiver takes the sender for silent.
    snapshotBytesPerSecond: z
      .int()
      .min(256 * KIB)
      .max(4 * GIB),
  }),
  shards: z.int().min(1).max(SHARDS_MAX),
  shardReplicas: z
    .int()
    .min(0)
    .max(5)
    .refine((count) => [0, 3, 5].includes(count), "must be 0, 3 or 5"),
  splitAboveRanges: z.int().min(0),
  // A higher number would hold nothing, and its author would find out only when rolling back.
  maxClusterVersion: z.int().min(FIRST_VERSION).max(SUPPORTED_VERSION).exactOptional(),
  development: z.boolean().exactOptional(),
  limits: limitsSchema,
  insecure: insecureSchema,
  credentials: z.string().min(1).exactOptional(),
  tls: tlsSchema,
  auth: authSchema,
  http: httpSchema,
  nodes: z.strictObject({ expireAfterMs: z.int().min(0).exactOptional() }),
  backup: z.strictObject({
    dir: z.string().min(1).exactOptional(),
    everyMs: z.int().min(1_000),
    keep: z.int().min(1).max(10_000),
  }),
  integrity: z.strictObject({ checkEveryMs: z.int().min(0) }),
});

export const configSchema: z.ZodType<MergedConfig> = schema;

/** The keys that may stand at a path of the configuration; none where no object may stand. */
export function knownKeysAt(path: readonly PropertyKey[]): readonly string[] {
  const object = schemaAt(path);
  return object instanceof z.ZodObject ? Object.keys(object.shape as Shape) : [];
}

/** What may stand at a path of the configuration. */
export function schemaAt(path: readonly PropertyKey[]): z.ZodType {
  let at: z.ZodType = schema;
  for (const part of path) {
    if (at instanceof z.ZodArray) {
      at = at.element as z.ZodType;
    } else {
      const shape: Shape = at instanceof z.ZodObject ? (at.shape as Shape) : {};
      at = bare(Object.entries(shape).find(([key]) => key === part)?.[1] ?? z.never());
    }
  }
  return at;
}

type Shape = Readonly<Record<string, z.ZodType>>;

function bare(type: z.ZodType): z.ZodType {
  const isOptional = type instanceof z.ZodOptional || type instanceof z.ZodExactOptional;
  return isOptional ? (type.unwrap() as z.ZodType) : type;
}

function addressFrom(portMin: number): z.ZodString {
  const wanted = `host:port with a port from ${portMin} to ${PORT_MAX}`;
  return z.string().refine((text) => {
    const [, port] = ADDRESS.exec(text) ?? [];
    return port !== undefined && Number(port) >= portMin && Number(port) <= PORT_MAX;
  }, `must be ${wanted}, like 127.0.0.1:7400 or [::1]:7400`);
}

/** Splits "host:port"; an IPv6 host loses its brackets. For text that the schema has accepted. */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(at + 1)) };
}
