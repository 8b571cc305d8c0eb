/** Folders that stand for a machine: a command that starts in one sees nothing else. */
import { chmodSync, existsSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import type { Command } from "#fixtures/node-process";
import { unpackDebian } from "../../../deploy/packages/debian-files.ts";
import type { Architecture } from "../../../deploy/packages/places.ts";

/** The processor of this machine. */
export const HERE: Architecture = process.arch === "arm64" ? "arm64" : "x64";
/** One that it has to emulate. */
export const OTHER: Architecture = HERE === "x64" ? "arm64" : "x64";

/** What scripts of packages call. */
const COMMANDS = ["sh", "dirname", "readlink"];

/** Lays out a machine that has the C library, a shell, and nothing else. */
export async function layBareRoot(folder: string, architecture: Architecture): Promise<void> {
  await unpackDebian(["libc6", "busybox-static"], { architecture, folder });
  for (const command of COMMANDS) symlinkSync("busybox", join(folder, "bin", command));
  for (const name of ["proc", "tmp"]) mkdirSync(join(folder, name));
  chmodSync(join(folder, "tmp"), 0o1777);
}

/** Words before a command that becomes it, with a folder as its root. */
export function enterRoot(root: string, architecture: Architecture): Command {
  if (architecture !== HERE) {
    return ["unshare", "--map-root-user", "--mount", "sh", "-c", ENTER_EMULATED, "sh", root];
  }
  return process.getuid?.() === 0
    ? ["chroot", "--userspec=1000:1000", root]
    : ["unshare", "--map-root-user", "chroot", root];
}

/** Of Debian's package `qemu-user-static`: needs nothing from the root where it works. */
export const EMULATOR = `/usr/bin/qemu-${{ arm64: "aarch64", x64: "x86_64" }[OTHER]}-static`;

/** Says what is missing to run programs for the other processor. */
export function whyNotEmulated(): string | undefined {
  return existsSync(EMULATOR) ? undefined : `there is no ${EMULATOR} (package qemu-user-static)`;
}

/**
 * How a kernel knows programs for the other processor: by their first 20 bytes, in which neither
 * the system matters nor whether a program can be moved in memory.
 */
const repeat = (byte: string, count: number): string => `\\x${byte}`.repeat(count);
const MACHINE = { arm64: "b7", x64: "3e" }[OTHER];
const START = `${String.raw`\x7fELF\x02\x01\x01`}${repeat("00", 9)}\\x02\\x00\\x${MACHINE}\\x00`;
const MASK = `${repeat("ff", 7)}\\x00${repeat("ff", 8)}\\xfe${repeat("ff", 3)}`;
const EMULATION = `:stet:M::${START}:${MASK}:${EMULATOR}:F`;

/**
 * Kernels from 6.7 on keep emulators for each user namespace, so that nothing changes outside. With
 * an older one, those hold that the package of the emulator has set for the whole machine.
 */
const ENTER_EMULATED = `
emulators=/proc/sys/fs/binfmt_misc
mount -t binfmt_misc none $emulators 2>/dev/null && printf %s '${EMULATION}' >$emulators/register
mount --rbind /proc "$1/proc" && exec chroot "$@"`;
