import { readRestoredBackup } from "#backup/restore/report";
import { decodeRestoreReport, RESTORE_REPORT_DOCUMENT } from "#backup/snapshots/restore-report";
import { type Cluster, readRestoreOrigin } from "#cluster";
import { formatAllows } from "#core/records/formats";
import type { AuditBatch } from "#core/state-machine/index";
import { type AuditStore, openAuditStore } from "#runtime/partition/index";
import { AuditLog } from "#security/audit/audit-log";
import { type AuditedRestore, auditRestoreJson } from "#security/audit/entry";
import { createToolCallAuditor } from "#security/audit/tool-witness";
import { createCertificateHolderFinder } from "#security/tls/tool-roles";
import type { NodeParts } from "../feature.ts";
import type { NodeAuthentication } from "./access.ts";

/** The number of random bytes that distinguish this run of the node from all other runs. */
const RUN_BYTES = 12;
/** The pseudo node id that is the source of audit entries for restores. No real node has it. */
const NO_NODE = 0;

export type NodeAudit = ReturnType<typeof openAudit>;

/**
 * Opens the audit log. Unless configured otherwise, it is enabled once clients have to
 * authenticate.
 */
export function openAudit(parts: NodeParts & { access: NodeAuthentication }) {
  const { configuration, world, logger, conditions, cluster, host, access } = parts;
  const { isEnabled, retentionMs, bytesMax } = configuration.audit;
  const isProtected = () => access.tokens.isProtected || access.authenticators.length > 0;
  const { clock, scheduler, random } = world;
  const store = openAuditStore(host);
  let knowsStart = false;
  const log = new AuditLog({
    retentionMs,
    bytesMax,
    clock,
    scheduler,
    conditions,
    logger: logger.child({ component: "audit" }),
    nodeId: cluster.membership.self.nodeId,
    run: Buffer.from(random.nextBytes(RUN_BYTES)).toString("base64url"),
    isOn: () => (isEnabled ?? isProtected()) && formatAllows(cluster.format, "audit-log"),
    needsMaintenance: (keepFromMs) => store.needsMaintenance(keepFromMs),
    submit: async (batch) => {
      if (!knowsStart) await recordRestore(cluster, store, batch, clock.nowMs());
      knowsStart = true;
      await store.append(batch);
    },
  });
  const witness = createToolCallAuditor(log, createCertificateHolderFinder(configuration.tls));
  cluster.transport.watchTools?.(witness);
  const routeServices = { audit: log, auditStore: store };
  return { log, witness, routeServices, close: () => log.close() };
}

/**
 * Appends the audit entry of the restore that created this cluster, if there was one. Every node
 * sends the entry before its own first batch, so it precedes all new entries. All nodes use the
 * same source and batch number, so the partition stores it only once.
 */
async function recordRestore(
  { metadata, membership }: Cluster,
  store: AuditStore,
  { keepFromMs, bytesMax }: AuditBatch,
  nowMs: number,
): Promise<void> {
  const restore = await readRestore(metadata);
  if (restore === undefined) return;
  const source = { nodeId: NO_NODE, run: `${membership.clusterFingerprint}`, batch: 1 };
  const text = auditRestoreJson(restore, nowMs, membership.self.nodeId);
  const entries = [{ begunId: undefined, text }];
  await store.append({ source, begun: [], entries, keepFromMs, bytesMax });
}

/**
 * Reads from the metadata how this cluster was restored, if it was. The answer is reliable once the
 * partition table exists. It never describes an earlier restore, since backups omit the documents
 * about restores.
 */
async function readRestore(metadata: Cluster["metadata"]): Promise<AuditedRestore | undefined> {
  const cluster = await readRestoreOrigin(metadata);
  const backup = await readRestoredBackup(metadata);
  if (backup !== undefined) {
    const { name, location: backupLocation, time: moment } = backup;
    return { source: `backup ${name}`, location: backupLocation, moment, cluster };
  }
  const document = await metadata.get(RESTORE_REPORT_DOCUMENT);
  const report = document && decodeRestoreReport(document.contents);
  if (report === undefined && cluster === undefined) return undefined;
  return {
    source: "snapshots",
    location: report?.location,
    moment: report?.newest.createdAt,
    cluster,
  };
}
