/**
 * Every document that features keep in the metadata, and what a restore makes of it. A document
 * without a row here does not compile.
 *
 * - `moment`: the version of the restored moment.
 * - `newest`: the last version that the cluster had, whatever the moment. What an operator has
 *   withdrawn must not return with a restore.
 * - `merged`: the version of the moment, with the secrets of the last one.
 * - `dropped`: no backup has it.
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
  // Backups find the documents of a moment by this prefix.
  readonly [name: `schema/${string}`]: "moment" | "merged" | "newest";
  readonly [name: `access/${string}`]: "newest" | "dropped";
};

export type DocumentName = keyof typeof ON_RESTORE;

/** No route or command shows these, not even to an admin: the reader could sign anything. */
export const SECRET_DOCUMENTS: readonly DocumentName[] = ["access/signing-keys"];

/** The registry of deployments. */
export const SCHEMA_DOCUMENT_NAME = "schema/registry";

type NameWith<Policy> = {
  [Name in DocumentName]: (typeof ON_RESTORE)[Name] extends Policy ? Name : never;
}[DocumentName];

export type MergedDocumentName = NameWith<"merged">;

/** A document of which backups keep the newest version. */
export type FollowedDocumentName = NameWith<"newest" | "merged">;

export const FOLLOWED_DOCUMENTS = (Object.keys(ON_RESTORE) as DocumentName[]).filter(
  (name): name is FollowedDocumentName => ["newest", "merged"].includes(ON_RESTORE[name]),
);

/** Whether a restore takes only the newest version of a document, so that no other is saved. */
export function takesNewest(name: string): boolean {
  return ON_RESTORE[name as DocumentName] === "newest";
}
