/** Converts a failure of the CDK to an error with advice. */
import { CROSS_BUILD_ADVICE } from '@skep/contract';
import { type ExitCode, exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { withoutLogStream } from './cdk-progress.ts';
import { logGroupOf } from './stack-outputs.ts';

export interface CdkFailure {
  /** The error of the CDK, or the error output of the app. */
  readonly message: string;
  /** Resource failures that CloudFormation reported. */
  readonly failures: readonly string[];
  /** Whether CloudFormation has restored the last deployment. */
  readonly isRolledBack?: boolean;
  readonly stack: string;
  readonly account: string;
  readonly region: string;
  readonly logFile: string;
}

/** The CDK does not always send the event of a failure. Its error has the reasons too, in wrapped lines. */
function summarisedFailures(message: string): string[] {
  const summary = message.split('Resource updates failed:\n')[1] ?? '';
  const blocks = summary.matchAll(/^(\S+) {2}\(.*\)\n((?: {2}.*\n?)+)/gm);
  return [...blocks].map(
    ([, path, reason]) => `${path}: ${withoutLogStream(reason!.trim().replace(/\s+/g, ' '))}`,
  );
}

export function cdkError(given: CdkFailure): CliError {
  const failure =
    given.failures.length > 0 ? given : { ...given, failures: summarisedFailures(given.message) };
  const { message, failures, account, region, logFile } = failure;
  const output = [message, ...failures].join('\n');
  const reason = failures[0] ?? lastErrorLine(message);
  const fail = (code: string, exitCode: ExitCode, text: string) => new CliError(code, exitCode, text);
  if (/environment been bootstrapped|not been bootstrapped|requires bootstrap stack version/i.test(output)) {
    return fail(
      'not-bootstrapped',
      exitCodes.refused,
      `The CDK is not set up in ${region} for this account. Run \`npx cdk bootstrap aws://${account}/${region}\` once, then try again.`,
    );
  }
  if (/Unable to resolve AWS (account|credentials)|no credentials have been configured/i.test(output)) {
    return fail(
      'no-credentials',
      exitCodes.refused,
      'AWS credentials are missing. Run `aws configure` or `aws sso login`, or choose a profile with --profile.',
    );
  }
  if (/fail: \S+ build /.test(message)) {
    const problem = `Docker could not build a group's image on this computer, so nothing was changed. It says: ${reason}. See ${logFile}.`;
    return fail('cdk', exitCodes.failed, `${problem} ${CROSS_BUILD_ADVICE}`);
  }
  if (/LimitExceeded|QuotaExceeded|limit .*exceeded|exceeded .*(limit|quota)/i.test(output)) {
    return fail(
      'quota',
      exitCodes.refused,
      `The deployment exceeds an account quota (${reason}). Request an increase in Service Quotas, or use fewer or smaller machines. ${nextSteps(failure)}`,
    );
  }
  // The failure of a resource can quote a node's log, whose errors are not those of this computer.
  if (failures.length === 0 && /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ETIMEDOUT/.test(output)) {
    return fail(
      'unreachable',
      exitCodes.unreachable,
      `AWS cannot be reached (${reason}). Check your network connection.`,
    );
  }
  return fail('cdk', exitCodes.failed, `${capitalised(reason)}. ${nextSteps(failure)}`);
}

function nextSteps({ isRolledBack, failures, stack, region, logFile }: CdkFailure): string {
  if (failures.length === 0) return `The CDK's output is in ${logFile}.`;
  const logs = `\`aws logs tail ${logGroupOf(stack)} --since 1h --region ${region}\``;
  if (isRolledBack)
    return `CloudFormation has rolled the stack back to the last deployment. For more logs, run ${logs}. The CDK's output is in ${logFile}.`;
  return `CloudFormation rolls back its changes, but keeps the logs: ${logs}. The rollback of a first deployment deletes its built image. To remove the whole stack, run \`skep aws destroy --stack ${stack} --region ${region}\`. The CDK's output is in ${logFile}.`;
}

/** Returns the last line that is not part of a stack trace. */
function lastErrorLine(message: string): string {
  const lines = message
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !/^(at |Source Location|\.\.\.)/.test(line));
  return (lines.at(-1) ?? 'The CDK failed without an error message').replace(/\.$/, '');
}

/** Changes only a plain word, and not a name such as `c7a.medium`. */
function capitalised(text: string): string {
  return text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
}
