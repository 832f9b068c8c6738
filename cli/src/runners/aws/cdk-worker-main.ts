/**
 * Performs one request with the CDK's toolkit, and sends its events to `cdk.ts`. This is a process of its own, because
 * the toolkit cannot be cancelled. Its output is the deployment's log.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as Cdk from '@aws-cdk/toolkit-lib';
import { messageOf } from '@skep/contract/unknown-values';
import type { CdkAnswer, CdkEvent, CdkRequest, CdkTask } from './cdk.ts';

// The toolkit's programs, such as `docker build`, are in this process group.
process.once('disconnect', () => process.kill(0, 'SIGTERM'));
const [task] = (await once(process, 'message')) as [CdkTask];
// The toolkit is installed with the CDK app.
const load = createRequire(join(task.appDirectory, 'cdk.json'));
const { BaseCredentials, CdkAppMultiContext, Toolkit }: typeof Cdk = load('@aws-cdk/toolkit-lib');

/** The errors of the CDK app. The toolkit's own error says only that the app has failed. */
const appErrors: string[] = [];
/** The errors of builds and uploads. The toolkit's own error may name another asset, which ran at the same time. */
const assetErrors: string[] = [];

function eventOf({ code, data }: Cdk.IoMessage<unknown>): CdkEvent | undefined {
  if (code === 'CDK_TOOLKIT_I5210' || code === 'CDK_TOOLKIT_I5220') return { kind: 'asset' };
  if (code !== 'CDK_TOOLKIT_I5502') return undefined;
  const { event, metadata, progress } = data as Cdk.StackActivity;
  return {
    kind: 'resource',
    path: metadata?.constructPath ?? event.LogicalResourceId ?? '',
    type: event.ResourceType ?? '',
    status: event.ResourceStatus ?? '',
    reason: event.ResourceStatusReason,
    done: progress.completed,
    total: progress.total,
  };
}

const ioHost: Cdk.IIoHost = {
  async notify(message) {
    if (message.level === 'debug' || message.level === 'trace') return;
    console.log(message.message);
    if (message.code === 'CDK_ASSEMBLY_E1002') appErrors.push(message.message);
    if (message.code === 'CDK_ASSETS_E5279') assetErrors.push(message.message);
    const event = eventOf(message);
    if (event !== undefined) process.send!(event);
  },
  // The user has already confirmed Skep's plan. The default answer to each of the toolkit's questions is yes.
  requestResponse: async ({ defaultResponse }) => defaultResponse,
};
const baseCredentials = BaseCredentials.awsCliCompatible(task.profile ? { profile: task.profile } : {});
const toolkit = new Toolkit({ ioHost, color: false, emojis: false, sdkConfig: { baseCredentials } });

function runApp(context: Record<string, string>): Promise<Cdk.ICloudAssemblySource> {
  const { app, versionReporting } = load('./cdk.json');
  return toolkit.fromCdkApp(app, {
    workingDirectory: task.appDirectory,
    outdir: task.assembly,
    contextStore: new CdkAppMultiContext(task.appDirectory, context),
    // The stack names no account, so the app need not wait for AWS.
    resolveDefaultEnvironment: false,
    // The CDK's validation takes longer than the synthesis. A test validates the constructs instead, and the app
    // checks the user's settings.
    synthOptions: { versionReporting, validation: false },
  });
}

const textsOf = (stacks: Cdk.AssemblyError['stacks'] = [], wanted: 'warning' | 'error') =>
  stacks
    .flatMap(({ messages }) => messages)
    .filter(({ level }) => level === wanted)
    .map(({ entry }) => String(entry.data));

async function perform(request: CdkRequest): Promise<CdkAnswer> {
  if (request.action === 'synth') {
    const { stacks } = (await toolkit.synth(await runApp(request.context))).cloudAssembly;
    return { kind: 'done', template: stacks[0]!.template, warnings: textsOf(stacks, 'warning') };
  }
  if (request.action === 'destroy') {
    await toolkit.destroy(await runApp(request.context));
    return { kind: 'done' };
  }
  const { stacks } = await toolkit.deploy(await toolkit.fromAssemblyDirectory(task.assembly));
  return { kind: 'done', outputs: stacks[0]!.outputs };
}

function failureOf(error: Cdk.AssemblyError): CdkAnswer {
  console.error(error);
  const own = error.type === 'assembly' ? [...appErrors, ...textsOf(error.stacks, 'error')] : assetErrors;
  return { kind: 'failed', message: own.join('\n') || messageOf(error) };
}

const answer = await perform(task.request).catch(failureOf);
process.send!(answer, () => process.exit());
