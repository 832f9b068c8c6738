/** Adds advice to AWS SDK errors. Every call to AWS goes through `callAws`. */
import { type ExitCode, exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { Interrupted } from '../../basics/terminal/interrupts.ts';

interface AwsErrorFields {
  readonly name: string;
  readonly message: string;
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
}

interface KnownError {
  readonly code: string;
  readonly exitCode: ExitCode;
  readonly names: RegExp;
  readonly advice: string;
}

/** The first entry that matches the error's name or code applies. */
const knownErrors: readonly KnownError[] = [
  {
    code: 'no-credentials',
    exitCode: exitCodes.refused,
    names: /^(CredentialsProviderError|TokenProviderError|ProviderError)$/,
    advice:
      'AWS credentials are missing. Run `aws configure` or `aws sso login`, or choose a profile with --profile',
  },
  {
    code: 'credentials-expired',
    exitCode: exitCodes.refused,
    names: /^(ExpiredToken(Exception)?|RequestExpired)$/,
    advice: 'The AWS credentials have expired. Sign in again, for example with `aws sso login`',
  },
  {
    code: 'bad-credentials',
    exitCode: exitCodes.refused,
    names:
      /^(InvalidClientTokenId|UnrecognizedClientException|SignatureDoesNotMatch|AuthFailure|InvalidSignatureException)$/,
    advice: 'The AWS credentials are invalid. Check them with `aws sts get-caller-identity`',
  },
  {
    code: 'access-denied',
    exitCode: exitCodes.refused,
    names: /^(AccessDenied(Exception)?|UnauthorizedOperation|NotAuthorized)$/,
    advice: 'AWS denied access. See docs/how-to/deploy-on-aws.md for the permissions that each command needs',
  },
  {
    code: 'throttled',
    exitCode: exitCodes.refused,
    names: /^(Throttling(Exception)?|TooManyRequestsException|RequestLimitExceeded)$/,
    advice: 'AWS is throttling requests. Wait a minute and try again',
  },
  {
    code: 'not-found',
    exitCode: exitCodes.notFound,
    names: /^(ResourceNotFoundException|StackNotFoundException|NoSuchEntity)$/,
    advice: 'AWS cannot find the resource. Check that --region, --profile and --stack match the deployment',
  },
  {
    code: 'unreachable',
    exitCode: exitCodes.unreachable,
    names:
      /^(ENOTFOUND|ECONNREFUSED|ECONNRESET|EHOSTUNREACH|ENETUNREACH|EAI_AGAIN|TimeoutError|NetworkingError)$/,
    advice: 'AWS cannot be reached. Check your network connection and the region',
  },
];

/** Runs an AWS call and converts SDK errors to `CliError`. */
export async function callAws<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (signal?.aborted) throw signal.reason;
    throw awsFailure(error);
  }
}

/** Converts an SDK error to `CliError`. Returns other errors unchanged. */
export function awsFailure(error: unknown): Error {
  if (error instanceof CliError || error instanceof Interrupted) return error;
  if (!(error instanceof Error)) return new Error(String(error));
  const fields: AwsErrorFields = error;
  if (/region is missing/i.test(error.message)) {
    return new CliError(
      'no-region',
      exitCodes.usage,
      'No AWS region is set. Use --region, set AWS_REGION, or add a region to your profile.',
      { cause: error },
    );
  }
  const known = knownErrors.find(({ names }) => names.test(fields.name) || names.test(fields.code ?? ''));
  const detail = `${fields.name}: ${fields.message}`.replace(/[\s.]+$/, '');
  if (known !== undefined) {
    const { code, exitCode, advice } = known;
    return new CliError(code, exitCode, `${advice} (${detail}).`, { cause: error });
  }
  // An error without response metadata did not come from AWS, so treat it as a bug in Skep.
  if (fields.$metadata === undefined) return error;
  return new CliError('aws', exitCodes.failed, `AWS rejected the request: ${detail}.`, { cause: error });
}
