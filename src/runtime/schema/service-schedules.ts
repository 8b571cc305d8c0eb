/** Finds the services that declare schedules. `api/admin/schedules` reads the declarations. */
import type { StoredDeployment } from "./schema-document.ts";

export const SCHEDULE_METADATA = "stet.schedule";

export function hasDeclaredSchedules(deployments: readonly StoredDeployment[]): boolean {
  return deployments.some(({ services }) =>
    services.some(({ handlers }) =>
      handlers.some(({ metadata }) => metadata?.[SCHEDULE_METADATA] !== undefined),
    ),
  );
}
