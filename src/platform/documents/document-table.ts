/**
 * Every document that features store in the metadata, and which version of it a restore uses. A
 * document without a row here does not compile.
 *
 * - `moment`: the version at the restored point in time.
 * - `newest`: the last version that the cluster had, whatever the point in time. A restore must not
 *   bring back something that an operator has revoked.
 * - `merged`: the version at the point in time, with the secrets of the last version.
 * - `dropped`: backups do not contain the document.
 */
const ON_RESTORE = {
  "schema/registry": "moment",
  "schema/rules": "moment",
  "schema/contracts": "moment",
  "schema/subscriptions": "moment",
  "schema/kafka-clusters": "moment",
  "schema/change-feed": "moment",
  "schema/views": "moment",
  "schema/known-causes": "moment",
  "schema/events": "merged",
  "schema/keys": "newest",
  "access/tokens": "newest",
  "access/revoked-certificates": "newest",
  "access/signing-keys": "newest",
  "access/sessions": "dropped",
} as const satisfies {
  // A document that is restored to a point in time must have the prefix `schema/`, by which backups
  // find it.
  readonly [name: `schema/${string}`]: "moment" | "merged" | "newest";
  readonly [name: `access/${string}`]: "newest" | "dropped";
};

export type DocumentName = keyof typeof ON_RESTORE;

/**
 * No route or command shows these documents, even to an admin, since a reader could sign anything.
 */
export const SECRET_DOCUMENTS: readonly DocumentName[] = ["access/signing-keys"];

/** The name of the metadata document that holds the registry of deployments. */
export const SCHEMA_DOCUMENT_NAME = "schema/registry";

type NameWith<Policy> = {
  [Name in DocumentName]: (typeof ON_RESTORE)[Name] extends Policy ? Name : never;
}[DocumentName];

export type MergedOnRestoreDocumentName = NameWith<"merged">;

/**
 * The name of a document of which backups keep the newest version, whatever the point in time of a
 * restore.
 */
export type LatestBackedUpDocumentName = NameWith<"newest" | "merged">;

export const LATEST_BACKED_UP_DOCUMENTS = (Object.keys(ON_RESTORE) as DocumentName[]).filter(
  (name): name is LatestBackedUpDocumentName => ["newest", "merged"].includes(ON_RESTORE[name]),
);

/** Whether a restore always uses a document's newest version. Backups then save no older ones. */
export function restoresNewestVersion(name: string): boolean {
  return ON_RESTORE[name as DocumentName] === "newest";
}
