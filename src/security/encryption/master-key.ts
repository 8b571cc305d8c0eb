import { execFile } from "node:child_process";
import { createCipheriv, createDecipheriv, createHash, createHmac, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Secret } from "#base/secret";

/** A key that wraps the cluster's keys, which are stored only in wrapped form. */
export interface MasterKey {
  /** Identifies the master key without revealing anything about it. */
  readonly id: string;
  wrap(key: Buffer): Promise<string>;
  /** Rejects if the key was wrapped by another master key. */
  unwrap(wrapped: string): Promise<Buffer>;
}

/** The sources of master keys. Without any, the cluster encrypts nothing. */
export interface MasterKeySettings {
  readonly masterKeyFile: string | undefined;
  /** The program of a key service, with its arguments. */
  readonly masterKeyCommand: readonly Secret[] | undefined;
  /** The previous master key, which is needed while the nodes change over to a new one. */
  readonly previousMasterKeyFile: string | undefined;
}

const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const CIPHER = "aes-256-gcm";
const COMMAND_MS_MAX = 30_000;
const ANSWER_BYTES_MAX = 64 * 1024;
const HEX = /^[0-9a-f]{64}$/i;
const BASE64 = /^[\w+/-]{43}=?$/;

/**
 * Opens this node's master keys, with the preferred key first.
 *
 * @throws Error that says which file is wrong, and why
 */
export function openMasterKeys(settings: MasterKeySettings): readonly MasterKey[] {
  const { masterKeyFile, masterKeyCommand, previousMasterKeyFile } = settings;
  return [
    ...(masterKeyFile === undefined ? [] : [fileKey("master-key-file", masterKeyFile)]),
    ...(masterKeyCommand === undefined
      ? []
      : [commandKey(masterKeyCommand.map((word) => word.reveal()))]),
    ...(previousMasterKeyFile === undefined
      ? []
      : [fileKey("previous-master-key-file", previousMasterKeyFile)]),
  ];
}

function fileKey(setting: string, file: string): MasterKey {
  const key = readKey(`encryption.${setting}`, file);
  const mark = createHmac("sha256", key).update("stet master key").digest("hex");
  return {
    id: `file-${mark.slice(0, 16)}`,
    wrap: async (plain) => encryptAesGcm(key, plain).toString("base64"),
    unwrap: async (wrapped) => decryptAesGcm(key, Buffer.from(wrapped, "base64")),
  };
}

function readKey(setting: string, file: string): Buffer {
  const text = readFileSync(file, "utf8").trim();
  if (HEX.test(text)) return Buffer.from(text, "hex");
  if (BASE64.test(text)) return Buffer.from(text, "base64");
  throw new Error(
    `${setting}: "${file}" does not hold ${KEY_BYTES} bytes in base64 or hexadecimal. ` +
      'Create a key with "openssl rand -base64 32"',
  );
}

/**
 * Returns a master key that wraps and unwraps by running an external program, such as the client of
 * a key management service. The program reads one line and prints its result.
 */
function commandKey(command: readonly string[]): MasterKey {
  const mark = createHash("sha256").update(JSON.stringify(command)).digest("hex");
  const unwrap = async (wrapped: string) =>
    Buffer.from(await run(command, "unwrap", wrapped), "base64");
  const wrap = async (plain: Buffer) => {
    const wrapped = await run(command, "wrap", plain.toString("base64"));
    // Check now that the program can unwrap the key again. The node keeps the key in memory, so it
    // would otherwise notice a failure only at its next start, when the key is lost.
    if (plain.equals(await unwrap(wrapped))) return wrapped;
    throw new Error(
      `encryption.master-key-command: "${command[0]} … unwrap" does not return the key that ` +
        '"wrap" got. Each has to print its result and nothing else',
    );
  };
  return { id: `command-${mark.slice(0, 16)}`, wrap, unwrap };
}

function run(
  [file = "", ...words]: readonly string[],
  task: string,
  line: string,
): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const limits = { timeout: COMMAND_MS_MAX, maxBuffer: ANSWER_BYTES_MAX };
  const child = execFile(file, [...words, task], limits, (error, answer, complaint) => {
    const text = `encryption.master-key-command: "${file} … ${task}" has failed`;
    // Avoid the error's own message, which repeats the arguments.
    const ending = `it has ended with ${error?.signal ?? error?.code}`;
    if (error !== null) reject(new Error(`${text}: ${complaint.trim() || ending}`));
    else if (answer.trim() === "") reject(new Error(`${text}: it has printed nothing`));
    else resolve(answer.trim());
  });
  // Writing fails if the program did not start. The callback above reports the reason.
  child.stdin?.on("error", () => undefined);
  child.stdin?.end(`${line}\n`);
  return promise;
}

/** Encrypts with AES-GCM, and returns the nonce, ciphertext and tag. */
export function encryptAesGcm(key: Buffer, plain: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce);
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Decrypts the output of `encrypt`. Throws if the key is wrong or the bytes were altered. */
export function decryptAesGcm(key: Buffer, encrypted: Buffer): Buffer {
  const tagStart = encrypted.length - TAG_BYTES;
  const cipher = createDecipheriv(CIPHER, key, encrypted.subarray(0, NONCE_BYTES));
  cipher.setAuthTag(encrypted.subarray(tagStart));
  return Buffer.concat([cipher.update(encrypted.subarray(NONCE_BYTES, tagStart)), cipher.final()]);
}
