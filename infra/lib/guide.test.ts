/** Synthesizes each TypeScript snippet of the pages about the CDK. */
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import * as rds from 'aws-cdk-lib/aws-rds';
import * as s3 from 'aws-cdk-lib/aws-s3';
import { Stack } from 'aws-cdk-lib/core';
import { expect, it } from 'vitest';
import { newApp } from '../testing/synthesis.ts';
import { Cluster } from './cluster.ts';
import { readClusterFile } from './deployment-context.ts';
import { Network } from './network.ts';

const read = (page: string) => readFileSync(join(import.meta.dirname, '../../docs', page), 'utf8');
const snippets = ['how-to/use-the-cdk.md', 'how-to/control-access.md', 'reference/aws-constructs.md'].flatMap(
  (page) => {
    return [...read(page).matchAll(/```ts\n(.*?)```/gs)].map(
      ([, code], at) => [at + 1, page, code!] as const,
    );
  },
);

/** Writes the guide's store.yaml and its image's folder, and reads that file. It also gets a time, which has a unit only in files. */
function readStoreFile(name: string) {
  const folder = mkdtempSync(join(process.env.SKEP_TEST_CDK_OUTPUT!, 'project-'));
  mkdirSync(join(folder, 'etcd'));
  writeFileSync(join(folder, 'etcd/Dockerfile'), 'FROM scratch');
  const [, text] = /```yaml\n(.*?)```/s.exec(read('how-to/use-the-cdk.md'))!;
  writeFileSync(join(folder, 'store.yaml'), `${text}    stopGracePeriod: 30s\n`);
  return readClusterFile(join(folder, name));
}

/** Turns a class, some properties or some statements into the body of a function that returns their stack. */
function bodyOf(code: string): string {
  if (/^\w+:/.test(code)) return `new Cluster(this, 'Nodes', { ${code} }); return this;`;
  const script = stripTypeScriptTypes(code).replace(/^import .*|^export /gm, '');
  const name = /^class (\w+)/m.exec(script)?.[1];
  return `${script}; return ${name ? `new ${name}(this.node.root, 'Own')` : 'this'};`;
}

it.each(snippets)('synthesizes snippet %i of %s', { tags: ['slow'] }, (_at, _page, code) => {
  const app = newApp();
  app.node.setContext('cidr', '10.90.0.0/16');
  app.node.setContext('amiParameter', '/ami');
  const stack = new Stack(app, 'Shop');
  const repository = new ecr.Repository(stack, 'Repository');
  const client = ec2.SecurityGroup.fromSecurityGroupId(stack, 'Client', 'sg-1');
  const names = {
    Cluster,
    Network,
    Stack,
    MachineImage: ec2.MachineImage,
    ec2,
    rds,
    s3,
    stack,
    repository,
    client,
    readClusterFile: readStoreFile,
  };
  const built = compileFunction(bodyOf(code), Object.keys(names)).apply(stack, Object.values(names));
  expect(Object.keys(Template.fromStack(built).findResources('Custom::SkepCluster'))).toHaveLength(1);
});
