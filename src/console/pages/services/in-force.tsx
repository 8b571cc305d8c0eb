import type { ServiceMetadataReport } from "#core/api-types/registry";
import { escapeInvisible } from "../../model/format.ts";
import { Card } from "../../parts/card.tsx";

/** Describes the effects of a service's metadata in words. */
export function MetadataEffects({ service }: { readonly service: ServiceMetadataReport }) {
  if (service.in_force === undefined) return null;
  const subjects = Map.groupBy(service.in_force, ({ subject }) => subject);
  return (
    <Card title="In force">
      <dl class="pairs in-force users">
        {[...subjects].map(([subject, lines]) => [
          <dt key={subject}>{escapeInvisible(subject)}</dt>,
          <dd key={`${subject} `}>
            {lines.map(({ text }) => (
              <div key={text}>{escapeInvisible(text)}</div>
            ))}
          </dd>,
        ])}
      </dl>
    </Card>
  );
}
