/**
 * Creates certificates and certificate requests. This is the only file that uses the X.509 library.
 */
import "reflect-metadata";
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  type webcrypto,
} from "node:crypto";
import { isIP } from "node:net";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Pkcs10CertificateRequest,
  Pkcs10CertificateRequestGenerator,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  type X509CertificateCreateWithKeyParams,
  X509CertificateGenerator,
} from "@peculiar/x509";
import type { Role } from "#core/model/security/role-names";
import { organizationalUnitOf } from "#security/permissions/certificate-roles";

/** A certificate with its private key, as PEM. */
export interface KeyedCertificate {
  readonly cert: string;
  readonly key: string;
}

/** The period in which a certificate is valid. */
export interface CertificateValidity {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The owner of a certificate that is to be issued. */
export interface CertificateSubject {
  readonly name: string;
  /** Nodes are servers and clients, tools are clients only. */
  readonly kind: "node" | "tool";
  /** The host names and IP addresses under which clients reach the owner. */
  readonly hosts: readonly string[];
  /** The roles of a tool. */
  readonly roles?: readonly Role[];
}

/** A request that proves that its sender has the private key. */
export type CertificateRequest = Pick<Pkcs10CertificateRequest, "publicKey">;

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const SERIAL_BYTES = 16;

/** Makes a private key. */
export function generatePrivateKeyPem(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: ALGORITHM.namedCurve });
  return privateKey.export({ type: "pkcs8", format: "pem" }) as string;
}

/** Creates the self-signed certificate of an authority. */
export async function createRootCertificate(
  name: string,
  { fromMs, untilMs }: CertificateValidity,
): Promise<KeyedCertificate> {
  const key = generatePrivateKeyPem();
  const keys = await keyPairOf(key);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    notBefore: new Date(fromMs),
    notAfter: new Date(untilMs),
    serialNumber: newSerial(),
    name: [{ CN: [name] }],
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      // The authority signs certificates for nodes and tools, but not for other authorities.
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${certificate.toString("pem")}\n`, key };
}

/** Creates a certificate request, which proves that the sender has the private key. */
export async function createCertificateRequest(key: string, name: string): Promise<string> {
  const request = await Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [name] }],
    signingAlgorithm: ALGORITHM,
    keys: await keyPairOf(key),
  });
  return `${request.toString("pem")}\n`;
}

/**
 * Parses a certificate request. Returns undefined if it is malformed or its signature is invalid.
 */
export async function parseCertificateRequest(
  pem: string,
): Promise<CertificateRequest | undefined> {
  try {
    const request = new Pkcs10CertificateRequest(pem);
    return (await request.verify()) ? request : undefined;
  } catch {
    return undefined;
  }
}

/** Issues a certificate for the public key in a request. */
export async function issueCertificate(
  root: KeyedCertificate,
  request: CertificateRequest,
  { name, kind, hosts, roles = [] }: CertificateSubject,
  validity: CertificateValidity,
): Promise<string> {
  const names = hosts.map((host) => ({
    type: isIP(host) === 0 ? ("dns" as const) : ("ip" as const),
    value: host,
  }));
  const { clientAuth, serverAuth } = ExtendedKeyUsage;
  return await sign(root, validity, {
    subject: [...roles.map((role) => ({ OU: [organizationalUnitOf(role)] })), { CN: [name] }],
    publicKey: request.publicKey,
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension(kind === "node" ? [serverAuth, clientAuth] : [clientAuth]),
      ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names)]),
      await AuthorityKeyIdentifierExtension.create(new X509Certificate(root.cert).publicKey),
      await SubjectKeyIdentifierExtension.create(request.publicKey),
    ],
  });
}

/** Signs a certificate again: the same key and names, with other dates and maybe another issuer. */
export async function reissueCertificate(
  root: KeyedCertificate,
  pem: string,
  validity: CertificateValidity,
): Promise<string> {
  const { subjectName, publicKey, extensions: before } = new X509Certificate(pem);
  const issuer = await AuthorityKeyIdentifierExtension.create(
    new X509Certificate(root.cert).publicKey,
  );
  const extensions = before.map((each) => (each.type === issuer.type ? issuer : each));
  return await sign(root, validity, { subject: subjectName, publicKey, extensions });
}

async function sign(
  root: KeyedCertificate,
  { fromMs, untilMs }: CertificateValidity,
  content: Pick<X509CertificateCreateWithKeyParams, "subject" | "publicKey" | "extensions">,
): Promise<string> {
  const certificate = await X509CertificateGenerator.create({
    ...content,
    notBefore: new Date(fromMs),
    notAfter: new Date(untilMs),
    serialNumber: newSerial(),
    issuer: new X509Certificate(root.cert).subjectName,
    signingAlgorithm: ALGORITHM,
    signingKey: (await keyPairOf(root.key)).privateKey,
  });
  return `${certificate.toString("pem")}\n`;
}

/** Returns a positive, random serial number. */
function newSerial(): string {
  return `01${randomBytes(SERIAL_BYTES).toString("hex")}`;
}

async function keyPairOf(pem: string): Promise<webcrypto.CryptoKeyPair> {
  const key = createPrivateKey(pem);
  return {
    privateKey: key.toCryptoKey(ALGORITHM, true, ["sign"]),
    publicKey: createPublicKey(key).toCryptoKey(ALGORITHM, true, ["verify"]),
  };
}
