import { describe, expect, it } from 'vitest';
import { costSettings, parseContext } from './app-context.ts';

describe('--set', () => {
  it('collects keys and values, including values that contain =', () => {
    const domain = 'domain={"name":"bees.example","certificateArn":"arn:x=y"}';
    expect(parseContext(domain, parseContext('spot=true'))).toEqual({
      spot: 'true',
      domain: '{"name":"bees.example","certificateArn":"arn:x=y"}',
    });
  });

  it.each([
    ['spot', /KEY=VALUE/],
    ['=x', /KEY=VALUE/],
    ['@aws-cdk/core:x=1', /KEY=VALUE/],
    ['peers=3', /field peers of the spec/],
    ['volumeGib=100', /one of the keys .*volumeGiB/],
    ['spot=cache peer', /spot=cache,peer\./],
    ['stack=Bees', /--stack/],
    ['expiresAt=2027-01-31T18:00:00Z', /--ttl/],
  ])('rejects %s', (text, message) => {
    expect(() => parseContext(text)).toThrow(message);
  });

  it('extracts the settings that affect the cost', () => {
    expect(costSettings({})).toEqual({ architecture: 'x86_64', loadBalancer: false, hasCluster: true });
    expect(costSettings({ architecture: 'arm64', domain: '{}', cluster: 'false' })).toEqual({
      architecture: 'arm64',
      loadBalancer: true,
      hasCluster: false,
    });
    expect(costSettings({ volumeGiB: '200', volumeThroughput: '500', image: 'x' })).toMatchObject({
      volumeGiB: 200,
      volumeThroughput: 500,
      isPrebuilt: true,
    });
    expect(() => costSettings({ volumeGiB: '8' })).toThrow('from 30 to 16384');
    expect(() => costSettings({ architecture: 'riscv' })).toThrow(/arm64 or x86_64/);
  });
});
