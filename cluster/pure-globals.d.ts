// Declares the few globals that folders of pure code (no I/O, no clock) may use besides the
// language itself. All other platform globals are deliberately undeclared there.

declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
  encodeInto(text: string, target: Uint8Array): { readonly read: number; readonly written: number };
}

declare class TextDecoder {
  constructor(
    encoding?: "utf-8" | "utf-16le" | "utf-16be" | "windows-1252",
    options?: { readonly fatal?: boolean; readonly ignoreBOM?: boolean },
  );
  decode(bytes: Uint8Array, options?: { readonly stream?: boolean }): string;
}
