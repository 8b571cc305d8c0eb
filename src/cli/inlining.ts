/**
 * A node has V8 inline functions up to twice the usual size: a call passes through hundreds of
 * small ones, and costs up to a tenth less.
 *
 * These are no flags of the launcher, since V8 refuses code that was compiled under other flags.
 * That includes what Node brings along for its own modules, which each start would compile again.
 */
import { setFlagsFromString } from "node:v8";

/** The defaults of V8, in bytes of bytecode. */
const USUAL = { "max-inlined-bytecode-size": 460, "max-inlined-bytecode-size-cumulative": 920 };

function scaleInlining(factor: number): void {
  for (const [flag, bytes] of Object.entries(USUAL)) {
    setFlagsFromString(`--${flag}=${bytes * factor}`);
  }
}

/** For a node that has loaded what it needs. */
export function inlineMore(): void {
  scaleInlining(2);
}

/** Does something after `inlineMore` under the flags with which a process starts. */
export function withUsualInlining(act: () => void): void {
  scaleInlining(1);
  try {
    act();
  } finally {
    inlineMore();
  }
}
