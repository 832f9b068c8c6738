import {
  abilityRefusal,
  clientRefusal,
  fileField,
  plannedFaultRefusal,
  runnerAbilities,
  type ScenarioIssue,
  type ScenarioPlan,
} from '@skep/contract';

/** The reasons why a runner cannot run a plan, as far as they do not depend on the computer. */
export function runnerLimits(plan: ScenarioPlan, runner: string): ScenarioIssue[] {
  const { runners = [runner] } = plan;
  if (!runners.includes(runner)) {
    const message = `The scenario runs only on ${runners.join(' and ')}. Use --runner ${runners[0]}.`;
    return [{ path: ['runners'], message }];
  }
  const unmet = abilityRefusal(plan.cluster, runnerAbilities[runner]);
  if (unmet !== undefined)
    return [{ path: ['cluster', fileField(unmet.field).name], message: unmet.message }];
  if (runner !== 'sim') {
    return plan.timeline.flatMap(({ fault }, index) => {
      const message = fault && plannedFaultRefusal(plan, fault, runnerAbilities[runner]);
      return message ? [{ path: ['timeline', index, 'fault'], message }] : [];
    });
  }
  const refusal = clientRefusal(plan.cluster, undefined);
  if (refusal !== undefined) return [{ path: ['cluster', 'groups'], message: refusal }];
  const message = 'The simulator cannot run scripts. Use --runner process or --runner docker.';
  return plan.timeline.flatMap(({ script }, index) =>
    script ? [{ path: ['timeline', index, 'script'], message }] : [],
  );
}
