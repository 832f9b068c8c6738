/** The lesson, the seed and the setup that the URL chooses. */
import { computed, signal } from '@preact/signals';
import { route } from '@skep/dashboard/app/shell/route.ts';
import { scenarios, withStrategy } from './scenarios.ts';

const APPROVED_KEY = 'skep-approved';
/** More could fill the tab's storage. */
const MAX_KEPT_APPROVALS = 10;

export const scenarioId = computed(() => {
  const { scenario = '' } = route.value;
  return Object.hasOwn(scenarios, scenario) ? scenario : 'spread';
});
export const scenario = computed(() => scenarios[scenarioId.value]!);
export const seed = computed(() => route.value.seed ?? '1');
/** 1 for the second setup of a comparison, and otherwise 0. */
export const side = computed(() => Number(route.value.side === '1'));

/** The edited strategy in the URL. It may come from somebody else's link. */
export const linkedCode = computed(() => (scenario.value.code ? route.value.strategy : undefined));
/**
 * The code that the visitor has chosen to run in this tab, each with the text from which it was edited. No other
 * code from a URL goes to a worker.
 */
const approved = signal(new Map<string, string>(JSON.parse(sessionStorage.getItem(APPROVED_KEY) ?? '[]')));
export const needsApproval = computed(
  () => linkedCode.value !== undefined && !approved.value.has(linkedCode.value),
);
/** The text that the editor began with: the lesson's example, or the code of a link. */
export const originalCode = computed(() => {
  const code = linkedCode.value;
  return code === undefined ? scenario.value.code : (approved.value.get(code) ?? code);
});

export function approve(code: string): void {
  approved.value = new Map(approved.peek()).set(code, originalCode.peek()!);
  // After a reload, the visitor's own code must not count as somebody else's, which would hide the draft.
  sessionStorage.setItem(APPROVED_KEY, JSON.stringify([...approved.peek()].slice(-MAX_KEPT_APPROVALS)));
}

/** The scenario's setup, followed by that of its comparison. */
export const setups = computed(() => {
  const { setup, comparison } = scenario.value;
  const code = needsApproval.value ? undefined : linkedCode.value;
  return [code === undefined ? setup : withStrategy(setup, code), ...(comparison ? [comparison.setup] : [])];
});
export const shownSetup = computed(() => setups.value[side.value] ?? setups.value[0]!);

/** The fields of the URL with which a scenario opens. */
export function openingOf(id: string) {
  const { view = 'cluster', picture, node } = scenarios[id]!.opening;
  return { view, picture, node, lookup: undefined, changes: undefined, t: undefined };
}
