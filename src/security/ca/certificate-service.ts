import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import type { Clock } from "#base/clock";
import { formatDuration } from "#base/duration";
import { ServerError } from "#core/errors/index";
import type { Role } from "#core/model/security/role-names";
import {
  type AccessFolder,
  readIssuingAuthority,
  readTrustedAuthorities,
} from "./access-folder.ts";
import { hasIssued } from "./authorities.ts";
import type { AuthorityOptions, CertificateAuthority, NodeJoinRequest } from "./authority.ts";
import type { AuthorityRenewal } from "./authority-renewal.ts";
import { printJoinToken } from "./join-token.ts";
import type { RevocationRegistry, RevokedName } from "./revocation-registry.ts";

export interface CertificateServiceOptions {
  readonly folder: AccessFolder;
  readonly clock: Clock;
  readonly lifetimeMs: number;
  readonly nodeName: string;
  /** Host names and addresses of this node. */
  hosts(): readonly string[];
  /** The CA files that the configuration names. */
  readonly caFiles: readonly string[];
  /** Whether the node has a certificate that `stet access` did not create. */
  readonly hasForeignCertificate: boolean;
}

/** The dependencies that are available only once the node belongs to a cluster. */
export interface CertificateClusterContext {
  /** Undefined while this node runs without a certificate. */
  readonly revocations: RevocationRegistry | undefined;
  /**
   * Reads the revocation list while this node has no certificate yet. That is needed in a restored
   * cluster, which has the list before it has certificates.
   */
  readRevocations?(): Promise<RevocationRegistry>;
  /** URL of the node port. */
  address(): string;
  /** Makes the node use the certificate in its folder immediately. */
  reload?(): void;
  readonly renewal?: AuthorityRenewal;
}

/** A join token, as text. */
export interface IssuedJoinToken {
  readonly token: string;
  readonly expiresAtMs: number;
}

/** Handles this node's certificate requests from operators and from new nodes. */
export class CertificateService {
  readonly #options: CertificateServiceOptions;
  #surroundings: CertificateClusterContext | undefined;

  constructor(options: CertificateServiceOptions) {
    this.#options = options;
  }

  /**
   * Provides the dependencies that need a cluster, such as the revocation list. Called once the
   * node belongs to a cluster.
   */
  open(surroundings: CertificateClusterContext): void {
    this.#surroundings = surroundings;
  }

  /**
   * Creates the authority of the cluster on this node, unless nodes have certificates already.
   *
   * @returns the file with the certificate that clients have to trust, and whether it is new
   */
  async found(): Promise<{ readonly caFile: string | undefined; readonly isNew: boolean }> {
    const { folder, caFiles, hasForeignCertificate } = this.#options;
    if (hasForeignCertificate) return { caFile: caFiles[0], isNew: false };
    const caFile = resolve(folder.pathOf("authority"));
    if (folder.read("authority") !== undefined) return { caFile, isNew: false };
    await this.#createAuthority();
    return { caFile, isNew: true };
  }

  /**
   * Creates an authority on this node to replace the one that issued its certificate. The other
   * nodes then need a join token.
   *
   * @returns the file with the certificate that clients have to trust from now on
   * @throws ServerError if `stet access` did not create the cluster's authority
   */
  async replace(): Promise<string> {
    const { folder, hasForeignCertificate, nodeName } = this.#options;
    if (hasForeignCertificate || folder.read("authority") === undefined) {
      const text = `The node "${nodeName}" has no certificate of "stet access" to replace`;
      throw new ServerError("INVALID_ARGUMENT", text);
    }
    await this.#createAuthority();
    this.#surroundings?.reload?.();
    return resolve(folder.pathOf("authority"));
  }

  /**
   * Returns the object that renews the authority of the running cluster.
   *
   * @throws ServerError
   */
  renewal(): AuthorityRenewal {
    const { renewal } = this.#surroundings ?? {};
    if (renewal !== undefined) return renewal;
    throw new ServerError("AUTHORITY_MISSING", "This node runs without certificates");
  }

  /** Whether this node has the key to renew a certificate. Unlike `renew`, this is cheap. */
  canRenew(certificate: string): boolean {
    const { folder } = this.#options;
    if (readIssuingAuthority(folder) === undefined) return false;
    const present = new X509Certificate(certificate);
    return readTrustedAuthorities(folder).some((root) => hasIssued(root, present));
  }

  /**
   * Creates a join token, with which a new node gets its certificate.
   * @throws ServerError
   */
  async invite(node: string, lifetimeMs: number): Promise<IssuedJoinToken> {
    const authority = await this.#requireAuthority();
    const { secret, expiresAtMs } = authority.invite(node, lifetimeMs);
    const address = (this.#surroundings?.address() ?? "").replace(/^http:/, "https:");
    const token = printJoinToken({ address, authority: authority.fingerprint, secret });
    return { token, expiresAtMs };
  }

  /**
   * Issues a new node's certificate. Returns undefined if this node does not issue certificates.
   */
  async admit(node: NodeJoinRequest): Promise<string | undefined> {
    return await (await this.#findAuthority())?.admit(node);
  }

  /**
   * Issues a client certificate for a tool, such as the `stet` command.
   * @throws ServerError
   */
  async certifyTool(name: string, request: string, roles: readonly Role[]): Promise<string> {
    return await (await this.#requireAuthority()).certifyTool(name, request, roles);
  }

  /**
   * Renews a certificate. Returns undefined if this node does not issue certificates.
   *
   * @throws ServerError
   */
  async renew(certificate: string): Promise<string | undefined> {
    return await (await this.#findAuthority())?.renew(certificate);
  }

  /**
   * Revokes all certificates of a name.
   *
   * @throws ServerError if this node's own certificate has that name
   */
  async revoke(name: string): Promise<void> {
    const own = this.#options.folder.read("certificate");
    const { subject, subjectAltName = "" } = own === undefined ? {} : new X509Certificate(own);
    const names = `${subject}, ${subjectAltName}`
      .split(", ")
      .map((each) => each.replace(/.*[=:]/, ""));
    if (names.includes(name)) {
      const text = `This node has a certificate of "${name}" itself: ask another node`;
      throw new ServerError("INVALID_ARGUMENT", text);
    }
    await this.#requireRevocations().revoke(name);
  }

  /**
   * Drops the revocations that are older than `ageMs`, and returns them. An operator decides that,
   * since no node knows the lifetimes of earlier certificates or those of other authorities.
   *
   * @throws ServerError `INVALID_ARGUMENT` if `ageMs` is within today's lifetime of certificates
   */
  async forgetRevocations(ageMs: number, isDryRun: boolean): Promise<readonly RevokedName[]> {
    const { lifetimeMs } = this.#options;
    if (ageMs <= lifetimeMs) {
      const text =
        `Certificates are valid for ${formatDuration(lifetimeMs)} (tls.certificate-lifetime), ` +
        "so revoked ones could work again. Choose a longer time";
      throw new ServerError("INVALID_ARGUMENT", text);
    }
    return await this.#requireRevocations().forget(ageMs, isDryRun);
  }

  #requireRevocations(): RevocationRegistry {
    const { revocations } = this.#surroundings ?? {};
    if (revocations !== undefined) return revocations;
    throw new ServerError("AUTHORITY_MISSING", "This node runs without certificates");
  }

  listRevoked(): readonly RevokedName[] {
    return this.#surroundings?.revocations?.list() ?? [];
  }

  async #authorityOptions(): Promise<AuthorityOptions> {
    const surroundings = this.#surroundings;
    const revocations = surroundings?.revocations ?? (await surroundings?.readRevocations?.());
    return { ...this.#options, revokedAtMs: (name) => revocations?.revokedAtMs(name) };
  }

  async #createAuthority(): Promise<void> {
    const { CertificateAuthority } = await import("./authority.ts");
    const node = { name: this.#options.nodeName, hosts: this.#options.hosts() };
    await CertificateAuthority.found(await this.#authorityOptions(), node);
  }

  /**
   * Returns the authority if this node has its key, and loads the issuing code only then. The key
   * file may appear or disappear at any time.
   */
  async #findAuthority(): Promise<CertificateAuthority | undefined> {
    if (this.#options.folder.read("authorityKey") === undefined) return undefined;
    const { CertificateAuthority } = await import("./authority.ts");
    return CertificateAuthority.open(await this.#authorityOptions());
  }

  async #requireAuthority(): Promise<CertificateAuthority> {
    const authority = await this.#findAuthority();
    if (authority !== undefined) return authority;
    const { folder, nodeName } = this.#options;
    const text =
      folder.read("authorityKey") === undefined
        ? `The key of the authority is not on the node "${nodeName}"`
        : `The file "${folder.pathOf("authorityKey")}" is not the key of the ca.crt beside it`;
    throw new ServerError("AUTHORITY_MISSING", text);
  }
}
