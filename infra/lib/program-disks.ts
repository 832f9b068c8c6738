import type { DiskPolicy } from '@skep/contract';
import type * as kms from 'aws-cdk-lib/aws-kms';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import { Annotations, CfnResource, type CustomResource, Lazy, RemovalPolicy } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { lifecycleResource } from './invocation.ts';

export interface ProgramDisksProps {
  readonly lifecycle: lambda.IFunction;
  readonly teardown: lambda.Function;
  readonly removalPolicy: RemovalPolicy | undefined;
  readonly volumeKey: kms.IKey | undefined;
}

/** If CloudFormation skipped the deletion of one of these, instances would go on running and costing money. */
const typesWithInstances = [
  'Custom::SkepCluster',
  'Custom::SkepControlApi',
  'AWS::AutoScaling::AutoScalingGroup',
];
const REMEDY =
  'The disks of programs have their own policy, which is RETAIN by default. Set it with the property removalPolicy of the Cluster.';

/**
 * Stands for the disks of all programs, which are not in the template. Its resource has their removal policy, so
 * `RemovalPolicies.of(…)` reaches them too. Synthesis fails for `SNAPSHOT`, and if the construct's scope would retain an instance.
 */
export class ProgramDisks extends Construct {
  readonly resource: CustomResource;
  /** A `DiskPolicy` that resolves after all aspects have run. */
  readonly policy: string;

  constructor(scope: Construct, id: string, props: ProgramDisksProps) {
    super(scope, id);
    const { lifecycle, teardown, removalPolicy = RemovalPolicy.RETAIN } = props;
    if (removalPolicy === RemovalPolicy.SNAPSHOT)
      throw new Error(
        'Skep takes no snapshots of disks. Set removalPolicy to RETAIN or DESTROY, and use AWS Backup.',
      );
    this.policy = Lazy.uncachedString({ produce: () => this.#policy() });
    this.resource = lifecycleResource(this, 'Resource', 'Custom::SkepDisks', lifecycle, {
      Kind: 'disks',
      DiskPolicy: this.policy,
      Teardown: teardown.functionName,
    });
    this.resource.applyRemovalPolicy(removalPolicy);
    teardown.addEnvironment('SKEP_DISK_POLICY', this.policy);
    this.node.addValidation({
      validate: () => {
        this.#checkKey(props.volumeKey);
        return this.#errorsIn(scope);
      },
    });
  }

  #policy(): DiskPolicy | 'Snapshot' {
    return policyOf(this.resource.node.defaultChild);
  }

  #errorsIn(cluster: Construct): string[] {
    if (this.#policy() === 'Snapshot') return [`Skep takes no snapshots of disks. ${REMEDY}`];
    const retained = cluster.node
      .findAll()
      .filter(CfnResource.isCfnResource)
      .filter((each) => typesWithInstances.includes(each.cfnResourceType) && policyOf(each) !== 'Delete');
    if (retained.length === 0) return [];
    const types = [...new Set(retained.map(({ cfnResourceType }) => cfnResourceType))].join(', ');
    return [
      `A destroy must delete ${types}, or instances would keep running. Apply your removal policy only to constructs outside the Cluster. ${REMEDY}`,
    ];
  }

  /**
   * The synthesis that drops a key no longer sees it, so the warning must come while the key is still in use.
   * An imported key has no resource, so the stack never deletes it.
   */
  #checkKey(key: kms.IKey | undefined): void {
    const target = key && 'aliasTargetKey' in key ? ownKeyOf(key as kms.IAlias) : key;
    const resource = target?.node.defaultChild;
    if (resource === undefined || policyOf(resource) !== 'Delete') return;
    Annotations.of(this).addWarningV2(
      'skep:keyOfKeptDisks',
      'This stack deletes the volumeKey in a destroy, or when you replace the key. The remaining disks and snapshots with that key would be unreadable. Give the key the removalPolicy RETAIN.',
    );
  }
}

/** An alias that was imported by its name throws, because it does not know its key. */
function ownKeyOf(alias: kms.IAlias): kms.IKey | undefined {
  return alias.node.defaultChild && alias.aliasTargetKey;
}

function policyOf(resource: unknown): DiskPolicy | 'Snapshot' {
  return (resource as CfnResource).cfnOptions.deletionPolicy ?? 'Delete';
}
