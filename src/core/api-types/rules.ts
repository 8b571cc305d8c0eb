/** What a rule limits besides its concurrency, as `PUT /limits/rules` takes it. */
export type { FlowChanges, FlowField, FlowSettings } from "#core/model/flow-settings";
