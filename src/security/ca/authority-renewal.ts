import type { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { Semaphore } from "#async/semaphore";
import type { Clock } from "#base/clock";
import { ServerError } from "#core/errors/index";
import type { AccessFolder } from "./access-folder.ts";
import {
  type Authorities,
  type AuthorityAnnouncement,
  authorityGenerationOf,
  findAuthorityKey,
  parseAuthorities,
  signAuthorityAnnouncement,
} from "./authorities.ts";
import {
  type AuthorityRenewalStatus,
  describeAuthorityRenewal,
  describePendingNodes,
  type NodeTrustResponse,
} from "./renewal-status.ts";

export interface AuthorityRenewalOptions {
  readonly folder: AccessFolder;
  readonly clock: Clock;
  /**
   * Returns false while nodes of the previous version may be running, since they would not follow a
   * renewal.
   */
  isAllowed(): boolean;
  /**
   * Asks all nodes, including this one, which certificate authorities they trust. If an
   * announcement (a signed list of authorities) is given, they adopt it first.
   */
  askNodes(announcement: AuthorityAnnouncement | undefined): Promise<readonly NodeTrustResponse[]>;
}

/** The cluster's authorities together with the issuing authority's private key. */
interface Held extends Authorities {
  readonly key: string;
}

/**
 * Replaces the certificate authority of a running cluster in three steps: `begin`, `switch` and
 * `retire`. Each step can be repeated, and is refused until all nodes have completed the previous
 * step.
 */
export class AuthorityRenewal {
  readonly #options: AuthorityRenewalOptions;
  readonly #turns = new Semaphore();
  /** The PEM text of the last announcement that all nodes have applied. */
  #followed = "";

  constructor(options: AuthorityRenewalOptions) {
    this.#options = options;
  }

  /**
   * Returns the status of the renewal. Works on every node, and changes nothing.
   *
   * @throws ServerError
   */
  async status(): Promise<AuthorityRenewalStatus> {
    return this.#describe(this.#read(), await this.#options.askNodes(undefined));
  }

  /**
   * Creates the next authority, which nodes trust in addition to the current one.
   *
   * @throws ServerError
   */
  begin(): Promise<AuthorityRenewalStatus> {
    return this.#inTurn(async (held) => {
      if (this.#keyOf(held.newest) === undefined) await this.#requireKeyLost(held);
      else if (held.step !== "none") return;
      const { createAuthority } = await import("./authority.ts");
      const generation = (authorityGenerationOf(held.newest) ?? 1) + 1;
      const next = await createAuthority(generation, this.#options.clock);
      // Write the key first. A key without its certificate is harmless, and the next attempt
      // replaces it.
      this.#options.folder.write("authorityKey", held.key + next.key);
      this.#write(held, [held.issuer, next.cert]);
    });
  }

  /**
   * Makes the new authority the issuer. The nodes then get certificates from it.
   *
   * @throws ServerError
   */
  switch(): Promise<AuthorityRenewalStatus> {
    return this.#inTurn(async (held) => {
      if (held.step === "switching") return;
      if (held.step === "none") throw outOfOrder("No renewal is under way", "renew");
      if (this.#keyOf(held.newest) === undefined) {
        const text = "This node lacks the key of the new authority. Ask the node that has it";
        throw new ServerError("AUTHORITY_MISSING", `${text}, or begin the renewal again here`);
      }
      requireFollowed(await this.#spread(held), "Not all nodes trust the new authority");
      this.#write(held, [held.newest, held.oldest]);
    });
  }

  /**
   * Stops trusting the old authority, and deletes its key on this node.
   *
   * @param isForced proceeds even if tools still use certificates of the old authority
   * @throws ServerError
   */
  retire(isForced: boolean): Promise<AuthorityRenewalStatus> {
    return this.#inTurn(async (held) => {
      if (isFirstAlone(held)) throw outOfOrder("No renewal is under way", "renew");
      if (held.step === "trusting") throw outOfOrder("The old authority still issues", "switch");
      if (held.step === "switching") {
        const status = await this.#spread(held);
        requireFollowed(status, "Not all nodes have a certificate of the new authority");
        if (!isForced) requireReplaced(status);
        this.#write(held, [held.issuer]);
      }
      this.#options.folder.write("authorityKey", held.key);
    });
  }

  /**
   * Sends the current CA certificates to all nodes again, if this node has the CA's key and some
   * node may have missed a renewal step. Otherwise it sends nothing.
   */
  async catchUp(): Promise<void> {
    const present = parseAuthorities(this.#options.folder.read("authority"));
    if (present === undefined || isFirstAlone(present) || !this.#options.isAllowed()) return;
    const key = present.all.join("") === this.#followed ? undefined : this.#keyOf(present.issuer);
    if (key !== undefined) await this.#spread({ ...present, key });
  }

  /** Runs one step at a time, and then announces the result to all nodes. */
  #inTurn(step: (held: Held) => Promise<void>): Promise<AuthorityRenewalStatus> {
    return this.#turns.run(async () => {
      await step(this.#hold());
      return await this.#spread(this.#hold());
    });
  }

  async #spread(held: Held): Promise<AuthorityRenewalStatus> {
    const announcement = signAuthorityAnnouncement(held, held.key);
    const status = this.#describe(held, await this.#options.askNodes(announcement));
    this.#followed = describePendingNodes(status) === "" ? announcement.authorities : "";
    return status;
  }

  /**
   * Throws unless the new CA's key is really lost, so that the renewal may start over: no node may
   * have that key, or a certificate issued with it.
   */
  async #requireKeyLost(held: Held): Promise<void> {
    const answers = await this.#options.askNodes(signAuthorityAnnouncement(held, held.key));
    const findNode = (property: "hasKey" | "isIssuer") =>
      answers.find(
        ({ trust }) =>
          typeof trust !== "string" &&
          trust.trusted.some((it) => it[property] && it.fingerprint === held.newest.fingerprint256),
      );
    const holder = findNode("hasKey");
    if (holder !== undefined) {
      const text = `The renewal is under way on the node "${holder.name}", which has the new key`;
      throw new ServerError("AUTHORITY_MISSING", text);
    }
    const reason = "This node lacks the key of the new authority";
    const switched = findNode("isIssuer");
    if (switched !== undefined) {
      const text = `${reason}, and the node "${switched.name}" has a certificate of it already`;
      throw new ServerError("AUTHORITY_MISSING", text);
    }
    requireFollowed(this.#describe(held, answers), reason);
  }

  #hold(): Held {
    const present = this.#read();
    if (!this.#options.isAllowed()) {
      const text = 'The authority can be renewed after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    const key = this.#keyOf(present.issuer);
    if (key !== undefined) return { ...present, key };
    throw new ServerError("AUTHORITY_MISSING", "The key of the authority is not on this node");
  }

  #read(): Authorities {
    const present = parseAuthorities(this.#options.folder.read("authority"));
    if (present !== undefined) return present;
    throw new ServerError("AUTHORITY_MISSING", 'This node has no certificate of "stet access"');
  }

  #keyOf(authority: X509Certificate): string | undefined {
    return findAuthorityKey(authority, this.#options.folder.read("authorityKey"));
  }

  #write({ others }: Authorities, own: readonly (X509Certificate | string)[]): void {
    this.#options.folder.write("authority", [...own, ...others].join(""));
  }

  #describe(
    authorities: Authorities,
    answers: readonly NodeTrustResponse[],
  ): AuthorityRenewalStatus {
    const ca = resolve(this.#options.folder.pathOf("authority"));
    return { ...describeAuthorityRenewal(authorities, answers), ca };
  }
}

/** Whether the cluster has never begun a renewal. */
function isFirstAlone({ newest }: Authorities): boolean {
  return (authorityGenerationOf(newest) ?? 1) === 1;
}

function outOfOrder(reason: string, command: string): ServerError {
  const text = `${reason}: run "stet access authority ${command}" first`;
  return new ServerError("RENEWAL_OUT_OF_ORDER", text);
}

function requireFollowed(status: AuthorityRenewalStatus, reason: string): void {
  const pending = describePendingNodes(status);
  if (pending !== "") throw new ServerError("RENEWAL_PENDING", `${reason}: ${pending}`);
}

function requireReplaced({ tools_to_replace: tools }: AuthorityRenewalStatus): void {
  if (tools.length === 0) return;
  const text = `Tools have used only certificates of the old authority: ${tools.join(", ")}`;
  throw new ServerError("TOOLS_NOT_RENEWED", text);
}
