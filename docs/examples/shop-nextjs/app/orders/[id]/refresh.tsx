"use client";

import { useRouter } from "next/navigation";
import { useEffect, useTransition } from "react";

/** Renders the page again a second after each render. Overlapping renders would never show. */
export function Refresh() {
  const router = useRouter();
  const [isPending, startTransition] = useTransition();
  useEffect(() => {
    if (isPending) return;
    const timer = setInterval(() => startTransition(router.refresh), 1_000);
    return () => clearInterval(timer);
  }, [router, isPending]);
  return null;
}
