import { createHash, randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { Clock } from "#base/clock";
import { ServerError } from "#core/errors/index";
import type { Role } from "#core/model/security/role-names";
import {
  type AccessFolder,
  readIssuingAuthority,
  readTrustedAuthorities,
} from "./access-folder.ts";
import { authorityName, hasIssued } from "./authorities.ts";
import {
  type CertificateRequest,
  type CertificateSubject,
  type CertificateValidity,
  createCertificateRequest,
  createRootCertificate,
  generatePrivateKeyPem,
  issueCertificate,
  type KeyedCertificate,
  parseCertificateRequest,
  reissueCertificate,
} from "./x509.ts";

export interface AuthorityOptions {
  readonly folder: AccessFolder;
  readonly clock: Clock;
  /** The validity period of the certificates for nodes and tools. */
  readonly lifetimeMs: number;
  /**
   * Returns the time when the certificates of this name were last revoked, or undefined if never.
   */
  revokedAtMs(name: string): number | undefined;
}

/** The join request of a new node. */
export interface NodeJoinRequest {
  readonly secret: string;
  readonly name: string;
  readonly hosts: readonly string[];
  readonly request: string;
}

/** An invitation for a node to join, stored when its join token is created. */
interface Invitation {
  readonly node: string;
  /** SHA-256 of the secret. */
  readonly hash: string;
  readonly expiresAtMs: number;
  /**
   * SHA-256 of the public key that the invitation was used for. The same node may retry if the
   * response is lost.
   */
  readonly usedFor?: string;
}

const DAY_MS = 86_400_000;
const ROOT_LIFETIME_MS = 3_650 * DAY_MS;
/** Certificates are backdated by up to this much, since the clocks of other nodes may be behind. */
const SKEW_MS = 300_000;
const SECRET_BYTES = 24;
const INVITATIONS_MAX = 1_000;
const HOSTS_MAX = 50;
const HOST_NAME = /^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?$/i;

/** Creates the certificate and key for the authority of a generation. */
export function createAuthority(generation: number, clock: Clock): Promise<KeyedCertificate> {
  const nowMs = clock.nowMs();
  const validity = { fromMs: nowMs - SKEW_MS, untilMs: nowMs + ROOT_LIFETIME_MS };
  return createRootCertificate(authorityName(generation), validity);
}

/** Issues the certificates of a cluster: a small authority whose key is on one node. */
export class CertificateAuthority {
  readonly #options: AuthorityOptions;
  readonly #root: KeyedCertificate;

  private constructor(options: AuthorityOptions, root: KeyedCertificate) {
    this.#options = options;
    this.#root = root;
  }

  /** Returns the authority, or undefined if its key is not on this node. */
  static open(options: AuthorityOptions): CertificateAuthority | undefined {
    const root = readIssuingAuthority(options.folder);
    return root === undefined ? undefined : new CertificateAuthority(options, root);
  }

  /**
   * Creates the cluster's authority, or replaces a lost one, and issues a certificate to this node.
   */
  static async found(options: AuthorityOptions, node: Pick<CertificateSubject, "name" | "hosts">) {
    const { folder, clock } = options;
    const root = await createAuthority(1, clock);
    const authority = new CertificateAuthority(options, root);
    // Reuse the node's private key, so that its key and certificate files match even if a crash
    // interrupts the writes below.
    const key = folder.read("key") ?? generatePrivateKeyPem();
    const request = await createCertificateRequest(key, node.name);
    const certificate = await authority.#issue(request, { ...node, kind: "node" });
    folder.write("key", key);
    folder.write("certificate", certificate);
    folder.write("authorityKey", root.key);
    folder.write("invitations", "[]");
    // Write this file last: its presence means that all other files are complete.
    folder.write("authority", root.cert);
    return authority;
  }

  /** SHA-256 of the authority's certificate. */
  get fingerprint(): string {
    return new X509Certificate(this.#root.cert).fingerprint256;
  }

  /** The certificate of the authority, which clients trust. */
  get certificate(): string {
    return this.#root.cert;
  }

  /** Creates an invitation for a new node, and returns the secret that the node must present. */
  invite(node: string, lifetimeMs: number): { readonly secret: string; expiresAtMs: number } {
    const invitations = this.#readInvitations();
    if (invitations.length >= INVITATIONS_MAX) {
      const text = `There are ${INVITATIONS_MAX} join tokens that have not expired`;
      throw new ServerError("TOKENS_FULL", text);
    }
    const secret = randomBytes(SECRET_BYTES).toString("base64url");
    const expiresAtMs = this.#options.clock.nowMs() + lifetimeMs;
    this.#writeInvitations([...invitations, { node, hash: sha256(secret), expiresAtMs }]);
    return { secret, expiresAtMs };
  }

  /**
   * Redeems an invitation. Returns the new node's certificate, followed by the authorities that it
   * must trust.
   *
   * @throws ServerError `JOIN_TOKEN_INVALID`, `INVALID_ARGUMENT`
   */
  async admit({ secret, name, hosts, request }: NodeJoinRequest): Promise<string> {
    const key = keyHashOf(await requireRequest(request));
    const hash = sha256(secret);
    const invitations = this.#readInvitations();
    const invitation = invitations.find((each) => each.hash === hash);
    if (invitation === undefined) {
      throw new ServerError("JOIN_TOKEN_INVALID", "The join token is unknown, or has expired");
    }
    if (invitation.node !== name) {
      const text = `The join token is for "${invitation.node}", and this node is "${name}"`;
      throw new ServerError("JOIN_TOKEN_INVALID", text);
    }
    if ((invitation.usedFor ?? key) !== key) {
      const text = "Another node has used this join token, or this one before it lost its disk";
      throw new ServerError("JOIN_TOKEN_INVALID", text);
    }
    // Mark the token as used before issuing, since another node may present it meanwhile.
    const used = { ...invitation, usedFor: key };
    this.#writeInvitations(invitations.map((each) => (each === invitation ? used : each)));
    const others = readTrustedAuthorities(this.#options.folder).slice(1).join("");
    return (await this.#issue(request, { name, hosts, kind: "node" })) + others;
  }

  /**
   * Issues a client certificate for a tool, such as the `stet` command. The caller must have
   * authorized the request.
   */
  certifyTool(name: string, request: string, roles: readonly Role[] = []): Promise<string> {
    return this.#issue(request, { name, hosts: [], kind: "tool", roles });
  }

  /**
   * Renews a valid certificate of this authority, or of the authority that it replaces. The request
   * needs no authentication, since only the owner of the private key can use the new certificate.
   *
   * @throws ServerError `CERTIFICATE_REFUSED`
   */
  async renew(pem: string): Promise<string> {
    const { clock, folder, revokedAtMs } = this.#options;
    const present = readCertificate(pem);
    if (
      present === undefined ||
      !readTrustedAuthorities(folder).some((root) => hasIssued(root, present))
    ) {
      throw new ServerError("CERTIFICATE_REFUSED", "Another authority has issued the certificate");
    }
    const name = commonNameOf(present);
    // This node may renew its own expired certificate: it may have been down for a long time, and
    // no other node has the CA's key.
    const isOwn = folder.read("certificate") === pem;
    if (!isOwn && Date.parse(present.validTo) < clock.nowMs()) {
      throw new ServerError("CERTIFICATE_REFUSED", `The certificate of "${name}" has expired`);
    }
    if ((revokedAtMs(name) ?? 0) >= Date.parse(present.validFrom)) {
      throw new ServerError("CERTIFICATE_REFUSED", `The certificate of "${name}" is revoked`);
    }
    return (
      (await reissueCertificate(this.#root, present.toString(), this.#validityFor(name))) +
      this.#root.cert
    );
  }

  async #issue(request: string, owner: CertificateSubject): Promise<string> {
    const { name, hosts } = owner;
    const subject = { ...owner, hosts: checkHosts(hosts) };
    const parsed = await requireRequest(request);
    const validity = this.#validityFor(name, ...hosts);
    // Append the authority's certificate. Servers present it too, so that new nodes can check it
    // against its hash.
    return (await issueCertificate(this.#root, parsed, subject, validity)) + this.#root.cert;
  }

  #validityFor(...names: readonly string[]): CertificateValidity {
    const { clock, lifetimeMs, revokedAtMs } = this.#options;
    const nowMs = clock.nowMs();
    const earlyMs = nowMs - Math.min(SKEW_MS, lifetimeMs / 10);
    // Start a second after the name's last revocation at the earliest. Certificate times are in
    // whole seconds, and the new certificate must not count as revoked.
    const fromMs = Math.max(earlyMs, ...names.map((name) => (revokedAtMs(name) ?? 0) + 1_000));
    return { fromMs, untilMs: nowMs + lifetimeMs };
  }

  /** Returns the invitations that have not expired. */
  #readInvitations(): readonly Invitation[] {
    const text = this.#options.folder.read("invitations") ?? "[]";
    const nowMs = this.#options.clock.nowMs();
    return (JSON.parse(text) as Invitation[]).filter(({ expiresAtMs }) => nowMs < expiresAtMs);
  }

  #writeInvitations(invitations: readonly Invitation[]): void {
    this.#options.folder.write("invitations", JSON.stringify(invitations));
  }
}

async function requireRequest(pem: string): Promise<CertificateRequest> {
  const request = await parseCertificateRequest(pem);
  if (request !== undefined) return request;
  throw new ServerError("INVALID_ARGUMENT", "This is no certificate request (PKCS #10, PEM)");
}

function checkHosts(hosts: readonly string[]): readonly string[] {
  const strange = hosts.find((host) => isIP(host) === 0 && !HOST_NAME.test(host));
  if (strange !== undefined) {
    throw new ServerError("INVALID_ARGUMENT", `"${strange}" is neither a host name nor an address`);
  }
  if (hosts.length <= HOSTS_MAX) return hosts;
  const text = `A certificate has at most ${HOSTS_MAX} host names, not ${hosts.length}`;
  throw new ServerError("INVALID_ARGUMENT", text);
}

function readCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

function commonNameOf({ subject }: X509Certificate): string {
  return /^CN=(.*)$/m.exec(subject)?.[1] ?? "";
}

function keyHashOf({ publicKey }: CertificateRequest): string {
  return createHash("sha256").update(Buffer.from(publicKey.rawData)).digest("hex");
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
