import { z } from "zod";
import { adminSection } from "./admin-section.ts";
import { auditSection } from "./audit-section.ts";
import { backupSection } from "./backup-section.ts";
import {
  bifrostSection,
  metadataClientSection,
  networkingSection,
  tlsSection,
} from "./cluster-sections.ts";
import { encryptionSection } from "./encryption-section.ts";
import { identityProvidersSection } from "./identity-providers-section.ts";
import { ingressSection } from "./ingress-section.ts";
import { invocationShape } from "./invocation-section.ts";
import { describeAcceptedValues } from "./leaf.ts";
import { nodeShape } from "./node-section.ts";
import { raftSection } from "./raft-section.ts";
import { storageShape } from "./storage-section.ts";
import { streamsSection } from "./streams-section.ts";
import { telemetryShape } from "./telemetry-section.ts";
import { workerSection } from "./worker-section.ts";

/** The schema of the whole configuration file, section by section, with Restate's key names. */
export const fileSchema = z
  .strictObject({
    ...nodeShape,
    ...invocationShape,
    ...telemetryShape,
    ...storageShape,
    networking: networkingSection,
    ingress: ingressSection,
    admin: adminSection,
    audit: auditSection,
    streams: streamsSection,
    worker: workerSection,
    backup: backupSection,
    "metadata-client": metadataClientSection,
    bifrost: bifrostSection,
    tls: tlsSection,
    encryption: encryptionSection,
    raft: raftSection,
    "identity-providers": identityProvidersSection,
  })
  .refine((file) => file.raft["election-ticks"] > file.raft["heartbeat-ticks"], {
    path: ["raft", "election-ticks"],
    error: "must be above raft.heartbeat-ticks, or one lost heartbeat starts an election",
  });

/** Values of the file after parsing: numbers instead of `1m` and `64 MiB`, keys as written. */
export type FileValues = z.output<typeof fileSchema>;

/** A key of the file that holds one value. */
export interface KnownKey {
  readonly key: string;
  /** Explains what the key does, and when to change it. */
  readonly description: string;
  /** The accepted values, such as `a duration of at least 10ms`. */
  readonly accepted: string;
  /** True for tables with user-chosen names, such as headers. Deeper keys are part of the value. */
  readonly isTable: boolean;
}

/** The placeholder for section names that operators choose, as in `identity-providers.company`. */
const EXAMPLE = "company";

/** Every key of the schema by its dotted name, in the order of the sections. */
export const KNOWN_KEYS: ReadonlyMap<string, KnownKey> = new Map(
  collectKeys(fileSchema, "").map((known) => [known.key, known]),
);

/** Looks up a key by its dotted name, including keys in sections whose names operators choose. */
export function findKnownKey(key: string): KnownKey | undefined {
  return KNOWN_KEYS.get(key.replace(/^(identity-providers)\.[^.]+/, `$1.${EXAMPLE}`));
}

function collectKeys(schema: z.ZodType, prefix: string): KnownKey[] {
  if (schema instanceof z.ZodDefault && schema.unwrap() instanceof z.ZodRecord) {
    const { valueType } = schema.unwrap() as z.ZodRecord<z.ZodString, z.ZodType>;
    return collectKeys(valueType, `${prefix}.${EXAMPLE}`);
  }
  const shape = shapeOf(schema);
  if (shape === undefined) {
    const description = schema.description ?? "";
    const accepted = describeAcceptedValues(schema);
    return [{ key: prefix, description, accepted, isTable: accepted.startsWith("a table of") }];
  }
  return Object.entries(shape).flatMap(([name, field]) =>
    collectKeys(field, prefix === "" ? name : `${prefix}.${name}`),
  );
}

function shapeOf(schema: z.ZodType): Readonly<Record<string, z.ZodType>> | undefined {
  if (schema instanceof z.ZodPrefault) return shapeOf(schema.unwrap() as z.ZodType);
  if (schema instanceof z.ZodObject) return schema.shape as Record<string, z.ZodType>;
  return undefined;
}
