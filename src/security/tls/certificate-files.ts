/**
 * Reads certificate and key files, in the various forms in which authorities issue them and users
 * save them.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";

/** One part of a PEM file. */
interface Block {
  readonly label: string;
  /**
   * The decoded body. It is undefined if the block is truncated, and empty if the body is not valid
   * Base64.
   */
  readonly bytes: Buffer | undefined;
  readonly isEncrypted: boolean;
}

/** Matches a PEM block. Its body ends at the next marker, or at the end of the file. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----(.*?)(?:(-----END \1-----)|(?=-----BEGIN )|$)/gs;
const COMMENTED_OUT = /^\s*#/;
const BASE64 = /^[A-Za-z0-9+/]+=*$/;
const DER_START = 0x30;
const KEY_TYPES = ["pkcs8", "pkcs1", "sec1"] as const;
/** Match the first bytes, in hex, of the binary containers that authorities and Windows produce. */
const PKCS12 = /^30(?:80|82.{4}|83.{6})020103/;
const PKCS7 = /^30(?:80|82.{4}|83.{6})06092a864886f70d010702/;

/**
 * Reads all certificates in a file, in order.
 *
 * @param warn called if some certificates are ignored
 * @throws Error that names the setting, the file and what is wrong with it
 */
export function readCertificateFile(
  setting: string,
  file: string,
  warn?: (text: string) => void,
): readonly X509Certificate[] {
  const { blocks, binary } = readParts(setting, file);
  const refusal = (reason: string, cause?: unknown) =>
    new Error(`"${setting}" has no certificate that can be read: "${file}". ${reason}`, { cause });
  if (blocks.length === 0) {
    try {
      return splitBinary(binary);
    } catch (cause) {
      throw refusal(describe(blocks, binary, file), cause);
    }
  }
  const all = blocks.filter(({ label }) => /^(X509 |TRUSTED )?CERTIFICATE$/.test(label));
  if (all.length === 0) throw refusal(describe(blocks, binary, file));
  const whole = all.filter(({ bytes }) => bytes !== undefined);
  const plain = whole.filter(({ label }) => !label.startsWith("TRUSTED"));
  // Prefer plain CERTIFICATE blocks. OpenSSL's TRUSTED CERTIFICATE blocks may also mark authorities
  // as distrusted, so use at most the first of those.
  const found = plain.length > 0 ? plain : whole.slice(0, 1);
  if (found.length === 0) throw refusal("It is damaged or cut off");
  if (found.length < all.length) {
    const count = `${found.length} of the ${all.length} certificates in "${file}" (${setting})`;
    const reason = whole.length < all.length ? "damaged or cut off" : "TRUSTED CERTIFICATE blocks";
    warn?.(`The node uses only ${count}. The others are ${reason}`);
  }
  return found.map((block) => {
    try {
      return new X509Certificate(block.bytes ?? "");
    } catch (cause) {
      const text = `Certificate ${all.indexOf(block) + 1} of "${setting}" is damaged: "${file}"`;
      throw new Error(text, { cause });
    }
  });
}

/**
 * The first private key of a file.
 *
 * @throws Error that names the setting, the file and what is wrong with it
 */
export function readPrivateKeyFile(setting: string, file: string): KeyObject {
  const { blocks, binary } = readParts(setting, file);
  const block = blocks.find(({ label }) => /^(?!OPENSSH).*PRIVATE KEY$/.test(label));
  let isEncrypted = block?.isEncrypted === true;
  for (const type of KEY_TYPES) {
    try {
      return createPrivateKey({ key: block?.bytes ?? binary, format: "der", type });
    } catch (error) {
      isEncrypted ||= (error as NodeJS.ErrnoException).code === "ERR_MISSING_PASSPHRASE";
    }
  }
  if (isEncrypted) {
    const text = `The key in "${file}" is encrypted. Save it without a passphrase`;
    throw new Error(`${text}: openssl pkey -in "${file}" -out node.key`);
  }
  const reason = block ? "The key is damaged or cut off" : describe(blocks, binary, file);
  throw new Error(`"${setting}" has no private key that can be read: "${file}". ${reason}`);
}

/** Returns the PEM blocks of a file, and its binary contents in case it has no blocks. */
function readParts(setting: string, file: string): { blocks: readonly Block[]; binary: Buffer } {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new Error(`Cannot read "${setting}", "${file}": ${code}`, { cause });
  }
  // Decode a file that is entirely Base64, such as a Kubernetes secret, or PEM that a web console
  // has stripped of its BEGIN and END lines.
  const binary = decodeBase64(asciiOf(bytes)) ?? bytes;
  return { blocks: blocksOf(asciiOf(binary)), binary };
}

/**
 * Keeps only the ASCII bytes. PEM is ASCII in every encoding, so the file may have any encoding and
 * a byte order mark.
 */
function asciiOf(bytes: Buffer): string {
  return bytes.toString("latin1").replace(/[\0\x80-\xff]/g, "");
}

function blocksOf(text: string): readonly Block[] {
  // JSON and environment variables may contain escaped line breaks.
  const found = [...text.replace(/\\[rn]/g, "\n").matchAll(BLOCK)];
  const active = found.filter(([, , body = ""]) => !COMMENTED_OUT.test(body));
  return active.map(([, label = "", body = "", end]) => ({
    label,
    // Treat a block as truncated if it has no END line, or if its body has a dash, which is left
    // from a damaged BEGIN or END line.
    bytes: end && /^[^-]+$/.test(body) ? (decodeBase64(body) ?? Buffer.alloc(0)) : undefined,
    isEncrypted: label.startsWith("ENCRYPTED") || body.includes("4,ENCRYPTED"),
  }));
}

function decodeBase64(text: string): Buffer | undefined {
  const letters = text.replace(/\s/g, "");
  return BASE64.test(letters) ? Buffer.from(letters, "base64") : undefined;
}

/** Parses concatenated certificates in the binary form (DER). */
function splitBinary(bytes: Buffer): readonly X509Certificate[] {
  const found: X509Certificate[] = [];
  let rest = bytes;
  do {
    const certificate = new X509Certificate(rest);
    found.push(certificate);
    rest = rest.subarray(certificate.raw.length);
  } while (rest[0] === DER_START);
  return found;
}

/** Describes what a file contains instead of the expected certificate or key. */
function describe(blocks: readonly Block[], binary: Buffer, file: string): string {
  const labels = [...new Set(blocks.map(({ label }) => label))];
  const start = binary.toString("hex", 0, 20);
  const convert = (form: string, command: string) =>
    `It is ${form}. Convert it: openssl ${command} -in "${file}" -out converted.pem`;
  if (PKCS12.test(start)) return convert("PKCS #12", "pkcs12 -nodes");
  if (PKCS7.test(start)) return convert("PKCS #7", "pkcs7 -print_certs -inform DER");
  if (labels.includes("PKCS7")) return convert("PKCS #7", "pkcs7 -print_certs");
  if (labels.length > 0) return `It has only ${labels.join(" and ")}`;
  return binary.length === 0 ? "It is empty" : "It has none as PEM or DER";
}
