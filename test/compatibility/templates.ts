interface Template {
  readonly Resources: Record<string, { readonly Type: string; readonly Properties?: unknown }>;
}

/** CloudFormation replaces a resource whose logical id changes. These have data, addresses or nodes to lose. */
const lastingTypes =
  /^(AWS::(DynamoDB::\w*Table|S3::Bucket|SecretsManager::Secret|EC2::(VPC|Subnet|SecurityGroup|EIP)|ECR::Repository)|Custom::Skep.*)$/;

/**
 * The types of a template's lasting resources, and the properties of Skep's own. References become plain
 * text, as in an event.
 */
export function lastingResources({ Resources }: Template) {
  const resolve = (_: string, value: unknown) =>
    /^(Ref$|Fn::)/.test(Object.keys(Object(value))[0] ?? '') && typeof value === 'object'
      ? 'resolved'
      : value;
  const lasting = Object.entries(Resources).filter(([, { Type }]) => lastingTypes.test(Type));
  return Object.fromEntries(
    lasting.map(([id, { Type, Properties }]) => [
      id,
      {
        Type,
        Properties: Type.startsWith('Custom::') ? JSON.parse(JSON.stringify(Properties), resolve) : undefined,
      },
    ]),
  );
}
