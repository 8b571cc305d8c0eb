// Vitest runs this before each file of `tidy/`.
import "../module-loading.ts";
