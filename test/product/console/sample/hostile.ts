/** Texts that try to be more than text. */
export const HOSTILE = {
  markup: `<img src=x onerror="document.title='owned'"><script>document.title='owned'</script>`,
  /** Turns the direction of reading, rings, and moves back. */
  directions: "invoice\u202Efdp.exe\u2066 \u0007\u0008\u001b[31mred\u0000 \ufeffend",
  key: `a/b?c#d%2F"><b>é\u202Ek`,
  largeBytes: 5_000_000,
} as const;
