import * as dynamodb from 'aws-cdk-lib/aws-dynamodb';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as s3 from 'aws-cdk-lib/aws-s3';
import * as secretsmanager from 'aws-cdk-lib/aws-secretsmanager';
import { Duration, RemovalPolicy, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';

const SECRET_LENGTH = 64;
const controlApiKeys = ['studies/*', 'uploads/*'];

/** The deployment's storage: a table, two secrets and a bucket. All are deleted with the stack, except a bucket that has a user's files. */
export class ControlState extends Construct {
  readonly table: dynamodb.Table;
  /** Holds result bundles, uploaded files, and content that seeds download through presigned URLs. */
  readonly bundles: s3.Bucket;
  /** `{"token": …}`, which grants full access to the control API. */
  readonly adminToken: secretsmanager.Secret;
  /** `{"seed": …}`, from which the control API derives its keys. */
  readonly identity: secretsmanager.Secret;

  constructor(scope: Construct, id: string) {
    super(scope, id);
    this.table = new dynamodb.Table(this, 'Table', {
      partitionKey: { name: 'pk', type: dynamodb.AttributeType.STRING },
      sortKey: { name: 'sk', type: dynamodb.AttributeType.STRING },
      billingMode: dynamodb.BillingMode.PAY_PER_REQUEST,
      timeToLiveAttribute: 'expiresAt',
      pointInTimeRecoverySpecification: { pointInTimeRecoveryEnabled: true },
      removalPolicy: RemovalPolicy.DESTROY,
    });

    this.bundles = new s3.Bucket(this, 'Bundles', {
      blockPublicAccess: s3.BlockPublicAccess.BLOCK_ALL,
      encryption: s3.BucketEncryption.S3_MANAGED,
      enforceSSL: true,
      lifecycleRules: [{ abortIncompleteMultipartUploadAfter: Duration.days(1) }],
      removalPolicy: RemovalPolicy.RETAIN,
    });
    Validations.of(this.bundles).acknowledge({
      id: 'AwsSolutions-S1',
      reason:
        'Only the user and the control API write here. Access logs would need a bucket that outlives the stack.',
    });

    this.adminToken = this.#secret('AdminToken', 'token', 'Admin token with full access to the control API');
    this.identity = this.#secret('Identity', 'seed', 'Seed for the keys and certificate of the control API');
  }

  /** Allows reading and writing the table, and the bucket's studies and uploads. Allows reading the secrets, and rotating the admin's. */
  grantUse(grantee: iam.IGrantable): void {
    this.grantRows(grantee);
    this.adminToken.grantRead(grantee);
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'RotateAdminToken',
        actions: ['secretsmanager:PutSecretValue'],
        resources: [this.adminToken.secretArn],
      }),
    );
    this.identity.grantRead(grantee);
    const files = controlApiKeys.map((keys) => this.bundles.arnForObjects(keys));
    for (const arn of files) acknowledgeWildcard(grantee, arn, 'The control API names these files.');
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'ReadAndWriteFiles',
        actions: ['s3:GetObject', 's3:PutObject', 's3:DeleteObject'],
        resources: files,
      }),
    );
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'ListFiles',
        actions: ['s3:ListBucket'],
        resources: [this.bundles.bucketArn],
        conditions: { StringLike: { 's3:prefix': controlApiKeys } },
      }),
    );
  }

  /** Allows reading and writing rows in `partitions` (default: all). Does not allow scans. */
  grantRows(grantee: iam.IGrantable, partitions?: readonly string[]): void {
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'ReadAndWriteRows',
        actions: [
          'dynamodb:GetItem',
          'dynamodb:BatchGetItem',
          'dynamodb:Query',
          'dynamodb:ConditionCheckItem',
          'dynamodb:PutItem',
          'dynamodb:UpdateItem',
          'dynamodb:DeleteItem',
          'dynamodb:BatchWriteItem',
        ],
        resources: [this.table.tableArn],
        ...(partitions === undefined
          ? {}
          : { conditions: { 'ForAllValues:StringEquals': { 'dynamodb:LeadingKeys': partitions } } }),
      }),
    );
  }

  /** Allows listing the rows in `partitions`, which may have wildcards. */
  grantListing(grantee: iam.IGrantable, partitions: readonly string[]): void {
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'ReadClusters',
        actions: ['dynamodb:Query'],
        resources: [this.table.tableArn],
        conditions: { 'ForAllValues:StringLike': { 'dynamodb:LeadingKeys': partitions } },
      }),
    );
  }

  #secret(id: string, key: string, description: string): secretsmanager.Secret {
    const secret = new secretsmanager.Secret(this, id, {
      description,
      generateSecretString: {
        secretStringTemplate: '{}',
        generateStringKey: key,
        passwordLength: SECRET_LENGTH,
        excludePunctuation: true,
      },
      removalPolicy: RemovalPolicy.DESTROY,
    });
    Validations.of(secret).acknowledge({
      id: 'AwsSolutions-SMG4',
      reason:
        'Rotation would lock out nodes that pinned the derived keys. To rotate, create a new deployment.',
    });
    return secret;
  }
}
