import { expect, test } from "vitest";
import { signInProblemCookie } from "#api/admin/cookies";

test.each(["a".repeat(5_000), "Keine Rolle für „Größe“ ".repeat(200), "没有角色".repeat(500)])(
  "browsers keep why a sign-in has failed, in any language",
  (text) => {
    const cookie = signInProblemCookie(text);

    expect(cookie.length).toBeLessThan(4_096);
    const told = decodeURIComponent(/=([^;]*)/.exec(cookie)?.[1] ?? "");
    expect(told.length).toBeGreaterThan(300);
    expect(text.startsWith(told)).toBe(true);
  },
);
