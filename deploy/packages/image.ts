/**
 * The container image, as an archive in the format of the Open Container Initiative: engines load
 * it, and none is needed to make it. It stands on a few files of Debian, with a shell for those who
 * look inside.
 */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { layOut } from "./application.ts";
import { LIBRARIES, TAR_FLAGS } from "./archive.ts";
import { unpackDebian } from "./debian-files.ts";
import { ARCHITECTURES, type Architecture, emptyFolder, OUTPUT, ROOT, VERSION } from "./places.ts";
import { runCommand } from "./run-command.ts";

const PACKAGES = ["libc6", ...LIBRARIES, "busybox-static", "ca-certificates"];
/** `sleep` is for what platforms run before they stop a container. */
export const COMMANDS: readonly string[] =
  "sh ls cat dirname readlink sleep ps top df du env grep head tail less mkdir rm cp mv".split(" ");
const NAME = `stet:${VERSION}`;
const USER = 1000;
const INDEX_TYPE = "application/vnd.oci.image.index.v1+json";
const MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json";
const CONFIG_TYPE = "application/vnd.oci.image.config.v1+json";
const LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar+gzip";

export const IMAGE_PATH: string = join(OUTPUT, `stet-${VERSION}-image.tar`);

/** What a blob is called by others. */
interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

/** Returns the path of the image, which is one for all these processors. */
export async function makeImage(architectures: readonly Architecture[]): Promise<string> {
  const layout = emptyFolder("image", "layout");
  mkdirSync(join(layout, "blobs", "sha256"), { recursive: true });
  const manifests = [];
  const saved = [];
  for (const architecture of architectures) {
    const { manifest, config, layers } = await addManifest(layout, architecture);
    saved.push({ Config: placeOf(config), RepoTags: [NAME], Layers: layers.map(placeOf) });
    const platform = { os: "linux", architecture: ARCHITECTURES[architecture] };
    manifests.push({ ...manifest, platform });
  }
  const name = {
    "org.opencontainers.image.ref.name": VERSION,
    "io.containerd.image.name": `docker.io/library/${NAME}`,
  };
  const index = addBlob(layout, INDEX_TYPE, { schemaVersion: 2, mediaType: INDEX_TYPE, manifests });
  const top = { schemaVersion: 2, manifests: [{ ...index, annotations: name }] };
  writeFileSync(join(layout, "index.json"), JSON.stringify(top));
  // For `docker load`, which knows one processor, unless it keeps its images in containerd.
  writeFileSync(join(layout, "manifest.json"), JSON.stringify(saved.slice(0, 1)));
  writeFileSync(join(layout, "oci-layout"), '{"imageLayoutVersion":"1.0.0"}');
  const words = ["--create", ...TAR_FLAGS, "--file", IMAGE_PATH, ...readdirSync(layout)];
  await runCommand("tar", words, { folder: layout });
  return IMAGE_PATH;
}

function placeOf({ digest }: Descriptor): string {
  return `blobs/${digest.replace(":", "/")}`;
}

/** An image for one processor. */
interface Image {
  readonly manifest: Descriptor;
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

async function addManifest(layout: string, architecture: Architecture): Promise<Image> {
  const ground = await layGround(architecture);
  const application = emptyFolder("image", architecture, "application");
  await layOut(join(application, "opt", "stet"), architecture);
  const healthCheck = "deploy/docker/healthcheck.js";
  cpSync(join(ROOT, healthCheck), join(application, "opt", "stet", healthCheck));
  const packed = [
    await packLayer(ground, readdirSync(ground)),
    await packLayer(application, ["opt"]),
    // What the server writes to, whichever user it is given.
    await packLayer(layState(architecture), ["tmp", "var/lib/stet"], ["--mode=1777"]),
  ];
  const config = addBlob(layout, CONFIG_TYPE, {
    architecture: ARCHITECTURES[architecture],
    os: "linux",
    config: CONFIG,
    rootfs: { type: "layers", diff_ids: packed.map((layer) => digestOf(gunzipSync(layer))) },
  });
  const layers = packed.map((layer) => addBlob(layout, LAYER_TYPE, layer));
  const content = { schemaVersion: 2, mediaType: MANIFEST_TYPE, config, layers };
  return { manifest: addBlob(layout, MANIFEST_TYPE, content), config, layers };
}

/** As `deploy/docker/Dockerfile` has it. */
const CONFIG = {
  User: `${USER}:${USER}`,
  Env: ["PATH=/usr/local/bin:/usr/bin:/bin", "STET_PRESET_BASE_DIR=/var/lib/stet"],
  WorkingDir: "/opt/stet",
  Entrypoint: ["stet"],
  Cmd: ["server"],
  ExposedPorts: { "8080/tcp": {}, "9070/tcp": {}, "5122/tcp": {} },
  Volumes: { "/var/lib/stet": {} },
  StopSignal: "SIGTERM",
  // Docker's own; others are told with a flag. Times are in nanoseconds.
  Healthcheck: {
    Test: ["CMD", "node", "/opt/stet/deploy/docker/healthcheck.js"],
    Interval: 10e9,
    Timeout: 5e9,
    StartPeriod: 60e9,
    Retries: 3,
  },
};

async function layGround(architecture: Architecture): Promise<string> {
  const folder = emptyFolder("image", architecture, "ground");
  await unpackDebian(PACKAGES, { architecture, folder });
  for (const command of COMMANDS) symlinkSync("busybox", join(folder, "bin", command));
  const authorities = join(folder, "usr", "share", "ca-certificates", "mozilla");
  const certificates = readdirSync(authorities).map((name) =>
    readFileSync(join(authorities, name)),
  );
  mkdirSync(join(folder, "etc", "ssl", "certs"), { recursive: true });
  writeFileSync(join(folder, "etc/ssl/certs/ca-certificates.crt"), Buffer.concat(certificates));
  const account = `stet:x:${USER}:${USER}::/var/lib/stet:/bin/sh\n`;
  writeFileSync(join(folder, "etc", "passwd"), `root:x:0:0::/:/bin/sh\n${account}`);
  writeFileSync(join(folder, "etc", "group"), `root:x:0:\nstet:x:${USER}:\n`);
  mkdirSync(join(folder, "usr", "local", "bin"), { recursive: true });
  symlinkSync("/opt/stet/src/cli/launcher.js", join(folder, "usr", "local", "bin", "stet"));
  const node = `/opt/stet/node_modules/node-linux-${architecture}/bin/node`;
  symlinkSync(node, join(folder, "usr", "local", "bin", "node"));
  return folder;
}

function layState(architecture: Architecture): string {
  const folder = emptyFolder("image", architecture, "state");
  mkdirSync(join(folder, "var", "lib", "stet"), { recursive: true });
  mkdirSync(join(folder, "tmp"));
  return folder;
}

async function packLayer(
  folder: string,
  members: readonly string[],
  flags: readonly string[] = [],
): Promise<Buffer> {
  const file = `${folder}.tar.gz`;
  const words = ["--create", ...TAR_FLAGS, ...flags, "--gzip", "--file", file];
  await runCommand("tar", [...words, ...members], { folder });
  return readFileSync(file);
}

function addBlob(layout: string, mediaType: string, content: Buffer | object): Descriptor {
  const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
  const digest = digestOf(bytes);
  writeFileSync(join(layout, "blobs", ...digest.split(":")), bytes);
  return { mediaType, digest, size: bytes.length };
}

function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}
