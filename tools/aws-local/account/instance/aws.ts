#!/usr/bin/env node
/** Fake AWS CLI with the commands that user data and buildspecs call. */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    quiet: { type: 'boolean' },
    region: text,
    'log-group-name': text,
    'log-stream-name': text,
    'log-events': text,
  },
});
const stream = { logGroupName: values['log-group-name'], logStreamName: values['log-stream-name'] };
const { AWS_ENDPOINT_URL, AWS_REGION, AWS_SESSION_TOKEN } = process.env;
const signature = {
  authorization: `AWS4-HMAC-SHA256 Credential=instance/20260101/${values.region ?? AWS_REGION}/${positionals[0]}/aws4_request`,
  ...(AWS_SESSION_TOKEN && { 'x-amz-security-token': AWS_SESSION_TOKEN }),
};

async function download(url: string, file: string): Promise<void> {
  const answer = await fetch(url.replace('s3:/', AWS_ENDPOINT_URL!), { headers: signature });
  if (!answer.ok) throw new Error(await answer.text());
  writeFileSync(file, await answer.bytes());
}

async function ask(target: string, body: object): Promise<unknown> {
  const answer = await fetch(AWS_ENDPOINT_URL!, {
    method: 'POST',
    headers: {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': target,
      ...signature,
    },
    body: JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.json();
}

const command = positionals.join(' ');
if (command === 'ecr get-login-password') {
  const { authorizationData } = (await ask(
    'AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken',
    {},
  )) as {
    authorizationData: { authorizationToken: string }[];
  };
  console.log(Buffer.from(authorizationData[0]!.authorizationToken, 'base64').toString().split(':')[1]);
} else if (command === 'logs create-log-stream') await ask('Logs_20140328.CreateLogStream', stream);
else if (command === 'logs put-log-events')
  await ask('Logs_20140328.PutLogEvents', { ...stream, logEvents: JSON.parse(values['log-events']!) });
else if (command.startsWith('s3 cp s3://')) await download(positionals[2]!, positionals[3]!);
else throw new Error(`the fake aws does not support ${command}`);
