/**
 * Invariants are rules that every cluster must satisfy at all times, under any fault. Each one observes store
 * commits, fleet changes or network traffic and reports violations. The simulator collects these inputs from
 * outside the components, so a faulty component cannot hide its behaviour.
 */

import { effectsAreStampedAfterTheirCauses } from './causality-invariant.ts';
import type { Invariant } from './invariant.ts';
import {
  leadersActWithinTheirLease,
  oldTermsAreRefused,
  oneElectedPerTerm,
  oneHolderPerTerm,
  oneVotePerTerm,
  relayingNeverExtendsLeases,
  votesAreAboveAdmission,
} from './leadership-invariants.ts';
import {
  budgetsAreKept,
  completeMeansReplaced,
  everyMachineIsTracked,
  generationsGoOneByOne,
  oldClustersAreRefused,
  oldGenerationsAreRefused,
  oneCredentialPerMachine,
  oneMachinePerGeneration,
  oneMachinePerSlot,
  onlyTheDeadAreCalledDead,
  onlyTheDeadAreReplaced,
  ringAddressesAreTrue,
} from './machine-invariants.ts';
import { theRingChangesStepByStep, votersChangeByAMajority } from './size-invariants.ts';
import { freeUploadSlotsAreGiven } from './upload-invariant.ts';

/** Creates the standard invariants. Some keep state, so each run needs its own set. */
export function safetyInvariants(): readonly Invariant[] {
  return [
    oneElectedPerTerm(),
    oneVotePerTerm(),
    votesAreAboveAdmission(),
    oneHolderPerTerm(),
    oldTermsAreRefused(),
    leadersActWithinTheirLease(),
    relayingNeverExtendsLeases(),
    oldGenerationsAreRefused(),
    generationsGoOneByOne(),
    oneMachinePerGeneration(),
    oneMachinePerSlot(),
    oneCredentialPerMachine(),
    onlyTheDeadAreCalledDead(),
    onlyTheDeadAreReplaced(),
    ringAddressesAreTrue(),
    budgetsAreKept(),
    everyMachineIsTracked(),
    effectsAreStampedAfterTheirCauses(),
    oldClustersAreRefused(),
    theRingChangesStepByStep(),
    votersChangeByAMajority(),
    completeMeansReplaced(),
    freeUploadSlotsAreGiven(),
  ];
}
