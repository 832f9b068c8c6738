/** The IAM role of a group, and its temporary credentials. See docs/how-to/control-access.md#let-programs-call-aws. */
import * as z from 'zod';

/** The loopback port at which an agent serves the credentials to its program. It lies beside `RELAY_PORT`. */
export const CREDENTIALS_PORT = 61_885;

export const IamRole = z.object({
  arn: z.string().min(1).max(2_048).describe('The ARN of the role.'),
  region: z.string().min(1).max(64).describe('The region of the stack, which becomes `AWS_REGION`.'),
});
export type IamRole = z.infer<typeof IamRole>;

/** The fields have the names that AWS's SDKs expect from a container's credential provider. */
export const RoleCredentials = z.object({
  AccessKeyId: z.string(),
  SecretAccessKey: z.string(),
  Token: z.string(),
  Expiration: z.string().describe('A time in ISO 8601.'),
});
export type RoleCredentials = z.infer<typeof RoleCredentials>;
