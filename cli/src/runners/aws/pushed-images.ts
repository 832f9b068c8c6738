/**
 * The images that this computer has built for a stack, in an account that cannot use CodeBuild. The stack needs Skep's image
 * before it exists, so their repository is not one of its resources.
 */
import { hash } from 'node:crypto';
import { tagKeys } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { pushWithToken } from '../shared/docker-build.ts';
import type { TargetDeployment } from './deployment.ts';

/** Nodes may pull from `skep-groups/`. The hash tells apart two stacks whose names differ only in case. */
export const repositoryOf = (stack: string): string =>
  `skep-groups/${stack.toLowerCase().replace(/-+/g, '-')}-${hash('sha256', stack).slice(0, 8)}`;

/** Pushes a local image, and resolves with its name as `registry/repository@digest`. Rejects with `CliError`. */
export async function pushToEcr(
  context: Context,
  { account, stack }: TargetDeployment,
  image: string,
): Promise<string> {
  const sdk = await import('@aws-sdk/client-ecr');
  const ecr = new sdk.ECRClient(account.settings);
  const repositoryName = repositoryOf(stack);
  const { uri, access } = await account.ask(async (abortSignal) => {
    const tags = [{ Key: tagKeys.deployment, Value: stack }];
    await ecr
      .send(new sdk.CreateRepositoryCommand({ repositoryName, tags }), { abortSignal })
      .catch((error) => {
        if (!(error instanceof sdk.RepositoryAlreadyExistsException)) throw error;
      });
    const describe = new sdk.DescribeRepositoriesCommand({ repositoryNames: [repositoryName] });
    const { repositories } = await ecr.send(describe, { abortSignal });
    const { authorizationData } = await ecr.send(new sdk.GetAuthorizationTokenCommand({}), { abortSignal });
    return { uri: repositories![0]!.repositoryUri!, access: authorizationData![0]! };
  });
  context.output.note(`Pushing the image to ${uri}.`);
  const name = `${new URL(access.proxyEndpoint!).host}/${repositoryName}:${image.split(':').at(-1)}`;
  return `${uri}@${await pushWithToken(context, image, name, access.authorizationToken!)}`;
}

/** The digest that a local image got when it was pushed. Undefined if it never was. Rejects with `CliError`. */
export async function pushedDigest(
  { account, stack }: TargetDeployment,
  image: string,
): Promise<string | undefined> {
  const sdk = await import('@aws-sdk/client-ecr');
  const request = new sdk.BatchGetImageCommand({
    repositoryName: repositoryOf(stack),
    imageIds: [{ imageTag: image.split(':').at(-1) }],
  });
  return account.ask((abortSignal) =>
    new sdk.ECRClient(account.settings).send(request, { abortSignal }).then(
      ({ images }) => images?.[0]?.imageId?.imageDigest,
      (error) => (error instanceof sdk.RepositoryNotFoundException ? undefined : Promise.reject(error)),
    ),
  );
}

/** Deletes the repository with its images. Resolves with whether there was one. Rejects with `CliError`. */
export async function deletePushedImages({ account, stack }: TargetDeployment): Promise<boolean> {
  const sdk = await import('@aws-sdk/client-ecr');
  const request = new sdk.DeleteRepositoryCommand({ repositoryName: repositoryOf(stack), force: true });
  return account.ask((abortSignal) =>
    new sdk.ECRClient(account.settings).send(request, { abortSignal }).then(
      () => true,
      (error) => (error instanceof sdk.RepositoryNotFoundException ? false : Promise.reject(error)),
    ),
  );
}
