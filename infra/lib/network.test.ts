/** Checks new and imported networks, and the validation of their properties. */
import { App, CfnResource, Fn, Stack } from 'aws-cdk-lib/core';
import { describe, expect, it } from 'vitest';
import { newApp, templateOf } from '../testing/synthesis.ts';
import { Network, type NetworkProps, selectNodeSubnets } from './network.ts';

const inRegion = { env: { region: 'eu-central-1' } };

function networkOf(props: NetworkProps): { network: Network; stack: Stack } {
  let network: Network | undefined;
  let stack: Stack | undefined;
  templateOf((made) => {
    stack = made;
    network = new Network(made, 'Network', props);
  });
  return { network: network!, stack: stack! };
}

describe('a new network', () => {
  const template = templateOf((stack) => new Network(stack, 'Network'));

  it('has gateway endpoints for DynamoDB and S3, and no NAT gateway', () => {
    template.resourceCountIs('AWS::EC2::NatGateway', 0);
    template.resourceCountIs('AWS::EC2::VPCEndpoint', 2);
    template.allResourcesProperties('AWS::EC2::VPCEndpoint', { VpcEndpointType: 'Gateway' });
  });

  it('assigns public addresses so that instances can reach the registry', () => {
    template.resourcePropertiesCountIs('AWS::EC2::Subnet', { MapPublicIpOnLaunch: true }, 6);
  });

  it('creates separate peer, node and control subnets in the requested zones', () => {
    const { network } = networkOf({ cidr: '10.9.0.0/16', zones: ['eu-central-1a', 'eu-central-1c'] });
    expect(selectNodeSubnets(network).map(({ cidr }) => cidr)).toEqual(['10.9.32.0/22', '10.9.36.0/22']);
    expect(selectNodeSubnets(network, 'peerSubnets').map(({ zone, cidr }) => [zone, cidr])).toEqual([
      ['eu-central-1a', '10.9.0.0/20'],
      ['eu-central-1c', '10.9.16.0/20'],
    ]);
    const control = network.vpc.selectSubnets(network.controlSubnets).subnets;
    expect(control.map(({ ipv4CidrBlock }) => ipv4CidrBlock)).toEqual(['10.9.40.0/26', '10.9.40.64/26']);
  });

  it('fits three zones into the smallest range', () => {
    const zones = ['a', 'b', 'c'].map((end) => `eu-central-1${end}`);
    expect(selectNodeSubnets(networkOf({ cidr: '10.9.0.0/18', zones }).network)).toHaveLength(3);
  });

  it.each([
    [{}, [0, 1]],
    [{ zones: 3 }, [0, 1, 2]],
  ])('with %j, uses the zones %j of any region', (props, indexes) => {
    const { network, stack } = networkOf(props);
    expect(selectNodeSubnets(network).map(({ zone }) => stack.resolve(zone))).toEqual(
      indexes.map((index) => stack.resolve(Fn.select(index, Fn.getAzs()))),
    );
  });

  it.each([
    ['a zone in another region', { zones: ['eu-west-1a'] }, 'There is no zone eu-west-1a in eu-central-1'],
    ['an invalid zone name', { zones: ['Frankfurt'] }, 'There is no zone Frankfurt'],
    ['a duplicate zone', { zones: ['eu-central-1a', 'eu-central-1a'] }, '1 to 3 different zones'],
    ['four zones', { zones: ['a', 'b', 'c', 'd'].map((end) => `eu-central-1${end}`) }, '1 to 3 different'],
    ['an empty zone list', { zones: [] }, '1 to 3 different zones, not none'],
    ['the number 4', { zones: 4 }, '1 to 3 zones, not 4'],
    ['a range that is too small', { cidr: '10.0.0.0/24' }, 'from /16 to /18'],
    ['an invalid range', { cidr: 'wide' }, 'from /16 to /18'],
  ])('rejects %s', (_, props, message) => {
    expect(() => templateOf((stack) => new Network(stack, 'Network', props), inRegion)).toThrow(message);
  });

  it('takes three zones from the lookup, which also has those without a default subnet', () => {
    const zones = ['a', 'b', 'c', 'd'].map((end) => `us-west-2${end}`);
    const context = { 'availability-zones:account=123456789012:region=us-west-2': zones };
    const env = { account: '123456789012', region: 'us-west-2' };
    const network = new Network(new Stack(new App({ context }), 'Test', { env }), 'Three', { zones: 3 });
    expect(selectNodeSubnets(network).map(({ zone }) => zone)).toEqual(zones.slice(0, 3));
  });

  it('rejects more zones than the account has in the region', () => {
    const context = {
      'availability-zones:account=123456789012:region=us-west-1': ['us-west-1a', 'us-west-1c'],
    };
    const stack = new Stack(new App({ context }), 'Test', {
      env: { account: '123456789012', region: 'us-west-1' },
    });
    expect(() => new Network(stack, 'Two', { zones: 2 })).not.toThrow();
    expect(() => new Network(stack, 'Three', { zones: 3 })).toThrow('only 2 zones in us-west-1');
  });

  it.each([
    [['eu-west-1a'], { 'Fn::Equals': [{ Ref: 'AWS::Region' }, 'eu-west-1'] }, 'zones: 1'],
    [3, { 'Fn::Not': [{ 'Fn::Equals': [{ Ref: 'AWS::Region' }, 'us-west-1'] }] }, 'zones: 2'],
  ])('lets CloudFormation check the zones %j first if the stack has no region', (zones, Assert, advice) => {
    const { Rules } = templateOf((stack) => new Network(stack, 'Network', { zones })).toJSON();
    expect(Object.values(Rules)).toContainEqual({
      Assertions: [{ Assert, AssertDescription: expect.stringContaining(advice) }],
    });
  });

  it('rejects zones from two regions even if the stack has no region', () => {
    expect(() => networkOf({ zones: ['eu-central-1a', 'eu-west-1a'] })).toThrow('eu-west-1a in eu-central-1');
  });
});

describe('an imported network', () => {
  const nodes = [{ subnetId: 'subnet-1', zone: 'eu-central-1a', cidr: '10.0.0.0/24' }];
  const control = [{ subnetId: 'subnet-2', zone: 'eu-central-1b' }];
  const peerSubnets = [{ ...control[0]!, cidr: '10.0.1.0/24' }];

  it('uses the existing subnets and creates no resources', () => {
    const stack = new Stack(newApp(), 'Test');
    const network = Network.fromAttributes(stack, 'Given', {
      vpcId: 'vpc-1',
      nodeSubnets: nodes,
      peerSubnets,
      controlSubnets: control,
    });
    expect(selectNodeSubnets(network)).toEqual(nodes);
    expect(network.vpc.selectSubnets(network.controlSubnets).subnetIds).toEqual(['subnet-2']);
    expect(stack.node.findAll().filter((each) => CfnResource.isCfnResource(each))).toEqual([]);
  });

  it.each([
    ['an empty list of node subnets', { nodeSubnets: [], controlSubnets: control }, 'at least one subnet'],
    [
      'a subnet shared by nodes and peers',
      { nodeSubnets: nodes, peerSubnets: nodes, controlSubnets: control },
      'subnet-1 is reserved for nodes',
    ],
    [
      'a subnet shared by nodes and the control API',
      { nodeSubnets: nodes, controlSubnets: nodes },
      'subnet-1 is reserved for nodes',
    ],
  ])('rejects %s', (_, subnets, message) => {
    expect(() =>
      templateOf((stack) =>
        Network.fromAttributes(stack, 'Given', { vpcId: 'vpc-1', peerSubnets, ...subnets }),
      ),
    ).toThrow(message);
  });
});
