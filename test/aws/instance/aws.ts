#!/usr/bin/env node
/** Fake AWS CLI with the three commands that user data calls. */
import { parseArgs } from 'node:util';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { region: text, 'log-group-name': text, 'log-stream-name': text, 'log-events': text },
});
const stream = { logGroupName: values['log-group-name'], logStreamName: values['log-stream-name'] };

async function ask(target: string, body: object): Promise<unknown> {
  const answer = await fetch(process.env.AWS_ENDPOINT_URL!, {
    method: 'POST',
    headers: {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': target,
      authorization: `AWS4-HMAC-SHA256 Credential=instance/20260101/${values.region}/${positionals[0]}/aws4_request`,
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
else throw new Error(`the fake aws does not support ${command}`);
