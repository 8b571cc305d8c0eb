/** The part of each node in a renewal of the authority: it follows, and says how far it is. */
import { X509Certificate } from "node:crypto";
import type { Logger } from "#base/logger";
import type { AccessFolder } from "./access-folder.ts";
import {
  type Announcement,
  findKey,
  generationOf,
  hasIssued,
  readAuthorities,
  readLater,
  splitCertificates,
} from "./authorities.ts";

/** An authority of `stet access` that a node trusts. */
export interface TrustedAuthority {
  readonly fingerprint: string;
  readonly generation: number;
  /** The certificate that the node shows comes from it. */
  readonly isIssuer: boolean;
  readonly hasKey: boolean;
  /** The tools that have shown the node a certificate of it. */
  readonly tools: readonly string[];
}

/** What a node uses on its ports, whatever its files say. */
export interface NodeTrust {
  readonly trusted: readonly TrustedAuthority[];
  /** Why it could not follow. */
  readonly failure?: string | undefined;
}

export interface NodeTrustOptions {
  readonly folder: AccessFolder;
  readonly logger: Logger;
  /** The node writes the files: `stet access` has made them, and it is the first of its machine. */
  readonly isOwner: boolean;
  /** Lets the node use what its files have now, and returns that as PEM. */
  reload(): { readonly cert: string | undefined; readonly ca: readonly string[] | undefined };
  toolsOf(authority: X509Certificate): readonly string[];
  /** Lets the authority sign a certificate again, on whichever node it is. */
  renew(certificate: string): Promise<string>;
}

/** Follows an announcement, if there is one, and tells what the node trusts then. */
export async function answerTrust(
  options: NodeTrustOptions,
  announcement: Announcement | undefined,
): Promise<NodeTrust> {
  let failure: string | undefined;
  try {
    if (announcement !== undefined && options.isOwner) await follow(options, announcement);
  } catch (error) {
    failure = (error as Error).message;
  }
  const { cert = "", ca = [] } = options.reload();
  const own = new X509Certificate(cert);
  const keys = options.folder.read("authorityKey");
  const trusted = splitCertificates(ca.join("")).flatMap((authority) => {
    const generation = generationOf(authority);
    if (generation === undefined) return [];
    return {
      fingerprint: authority.fingerprint256,
      generation,
      isIssuer: hasIssued(authority, own),
      hasKey: findKey(authority, keys) !== undefined,
      tools: options.toolsOf(authority),
    };
  });
  return { trusted, failure };
}

async function follow(options: NodeTrustOptions, announcement: Announcement): Promise<void> {
  const { folder, logger } = options;
  const before = readAuthorities(folder.read("authority"));
  if (before === undefined) throw new Error(`Cannot read "${folder.pathOf("authority")}"`);
  const certificate = folder.read("certificate") ?? "";
  const own = new X509Certificate(certificate);
  const later = readLater(before, announcement);
  if (later !== undefined) {
    // It would shut itself out.
    if (!later.all.some((authority) => hasIssued(authority, own))) {
      throw new Error("Its certificate comes from an authority that is no longer trusted");
    }
    folder.write("authority", [...later.all, ...before.others].join(""));
    logger.info("Follows the renewal of the authority", { step: later.step });
  }
  if (hasIssued((later ?? before).issuer, own)) return;
  const renewed = await options.renew(certificate);
  // Another renewal may have been faster.
  if (folder.read("certificate") === certificate) folder.write("certificate", renewed);
}
