import { createHash, randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { Clock } from "#base/clock";
import { ServerError } from "#core/errors/index";
import type { Role } from "#core/model/role-names";
import { type AccessFolder, readAuthority, readTrusted } from "./access-folder.ts";
import { authorityName, hasIssued } from "./authorities.ts";
import {
  type CertificateRequest,
  createKey,
  createRequest,
  createRoot,
  issue,
  type KeyedCertificate,
  readRequest,
  renew,
  type Subject,
  type Validity,
} from "./x509.ts";

/** What issuing certificates takes. */
export interface AuthorityOptions {
  readonly folder: AccessFolder;
  readonly clock: Clock;
  /** How long the certificates of nodes and tools are valid. */
  readonly lifetimeMs: number;
  /** When certificates of this name were last revoked; undefined: never. */
  revokedAtMs(name: string): number | undefined;
}

/** A new node, as it introduces itself. */
export interface NewNode {
  readonly secret: string;
  readonly name: string;
  readonly hosts: readonly string[];
  readonly request: string;
}

/** A node that is expected. */
interface Invitation {
  readonly node: string;
  /** SHA-256 of the secret. */
  readonly hash: string;
  readonly expiresAtMs: number;
  /** SHA-256 of the key that it was used for: an answer may get lost, and the node asks again. */
  readonly usedFor?: string;
}

const DAY_MS = 86_400_000;
const ROOT_LIFETIME_MS = 3_650 * DAY_MS;
/** Clocks of other nodes may be behind by so much. */
const SKEW_MS = 300_000;
const SECRET_BYTES = 24;
const INVITATIONS_MAX = 1_000;
const HOSTS_MAX = 50;
const HOST_NAME = /^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?$/i;

/** Makes the certificate and the key of the authority with this number. */
export function createAuthority(generation: number, clock: Clock): Promise<KeyedCertificate> {
  const nowMs = clock.nowMs();
  const validity = { fromMs: nowMs - SKEW_MS, untilMs: nowMs + ROOT_LIFETIME_MS };
  return createRoot(authorityName(generation), validity);
}

/** Issues the certificates of a cluster: a small authority whose key is on one node. */
export class CertificateAuthority {
  readonly #options: AuthorityOptions;
  readonly #root: KeyedCertificate;

  private constructor(options: AuthorityOptions, root: KeyedCertificate) {
    this.#options = options;
    this.#root = root;
  }

  /** Undefined if the key of the authority is not on this node. */
  static open(options: AuthorityOptions): CertificateAuthority | undefined {
    const root = readAuthority(options.folder);
    return root === undefined ? undefined : new CertificateAuthority(options, root);
  }

  /** Creates the authority, or one in place of a lost one, and gives its node a certificate. */
  static async found(options: AuthorityOptions, node: Pick<Subject, "name" | "hosts">) {
    const { folder, clock } = options;
    const root = await createAuthority(1, clock);
    const authority = new CertificateAuthority(options, root);
    // With the key that it has, the node can start wherever this is interrupted.
    const key = folder.read("key") ?? createKey();
    const request = await createRequest(key, node.name);
    const certificate = await authority.#issue(request, { ...node, kind: "node" });
    folder.write("key", key);
    folder.write("certificate", certificate);
    folder.write("authorityKey", root.key);
    folder.write("invitations", "[]");
    // Last: with it, all is there.
    folder.write("authority", root.cert);
    return authority;
  }

  /** SHA-256 of its certificate. */
  get fingerprint(): string {
    return new X509Certificate(this.#root.cert).fingerprint256;
  }

  /** The certificate of the authority, which clients trust. */
  get certificate(): string {
    return this.#root.cert;
  }

  /** Expects a new node; returns the secret by which it is known. */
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
   * Gives a new node its certificate, once, followed by the authorities that it has to trust.
   *
   * @throws ServerError `JOIN_TOKEN_INVALID`, `INVALID_ARGUMENT`
   */
  async admit({ secret, name, hosts, request }: NewNode): Promise<string> {
    const key = keyHashOf(await understand(request));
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
    // First: another node may ask with the same token meanwhile.
    const used = { ...invitation, usedFor: key };
    this.#writeInvitations(invitations.map((each) => (each === invitation ? used : each)));
    const others = readTrusted(this.#options.folder).slice(1).join("");
    return (await this.#issue(request, { name, hosts, kind: "node" })) + others;
  }

  /** Gives a tool a certificate; who may ask for it is the caller's business. */
  certifyTool(name: string, request: string, roles: readonly Role[] = []): Promise<string> {
    return this.#issue(request, { name, hosts: [], kind: "tool", roles });
  }

  /**
   * Signs a valid certificate of this authority, or of the one that it replaces, again. That needs
   * no proof of who asks: only the owner of its private key can use the new one.
   *
   * @throws ServerError `CERTIFICATE_REFUSED`
   */
  async renew(pem: string): Promise<string> {
    const { clock, folder, revokedAtMs } = this.#options;
    const present = readCertificate(pem);
    if (present === undefined || !readTrusted(folder).some((root) => hasIssued(root, present))) {
      throw new ServerError("CERTIFICATE_REFUSED", "Another authority has issued the certificate");
    }
    const name = commonNameOf(present);
    // The node with the key may have been off for long, and nobody else could help it.
    const isOwn = folder.read("certificate") === pem;
    if (!isOwn && Date.parse(present.validTo) < clock.nowMs()) {
      throw new ServerError("CERTIFICATE_REFUSED", `The certificate of "${name}" has expired`);
    }
    if ((revokedAtMs(name) ?? 0) >= Date.parse(present.validFrom)) {
      throw new ServerError("CERTIFICATE_REFUSED", `The certificate of "${name}" is revoked`);
    }
    return (await renew(this.#root, present.toString(), this.#validityFor(name))) + this.#root.cert;
  }

  async #issue(request: string, owner: Subject): Promise<string> {
    const { name, hosts } = owner;
    const subject = { ...owner, hosts: checkHosts(hosts) };
    const asked = await understand(request);
    const validity = this.#validityFor(name, ...hosts);
    // Servers show the authority as well: new nodes know it by its hash.
    return (await issue(this.#root, asked, subject, validity)) + this.#root.cert;
  }

  #validityFor(...names: readonly string[]): Validity {
    const { clock, lifetimeMs, revokedAtMs } = this.#options;
    const nowMs = clock.nowMs();
    const earlyMs = nowMs - Math.min(SKEW_MS, lifetimeMs / 10);
    // Certificates have whole seconds; a new one has to begin behind those that are revoked.
    const fromMs = Math.max(earlyMs, ...names.map((name) => (revokedAtMs(name) ?? 0) + 1_000));
    return { fromMs, untilMs: nowMs + lifetimeMs };
  }

  /** Those that have not expired. */
  #readInvitations(): readonly Invitation[] {
    const text = this.#options.folder.read("invitations") ?? "[]";
    const nowMs = this.#options.clock.nowMs();
    return (JSON.parse(text) as Invitation[]).filter(({ expiresAtMs }) => nowMs < expiresAtMs);
  }

  #writeInvitations(invitations: readonly Invitation[]): void {
    this.#options.folder.write("invitations", JSON.stringify(invitations));
  }
}

async function understand(pem: string): Promise<CertificateRequest> {
  const request = await readRequest(pem);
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
