import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { type Endpoint, type EndpointName, endpoints, Problem, ProblemCode } from '../index.ts';
import { openApiDocument } from './document.ts';
import { problemsOf } from './problems.ts';

const document = JSON.parse(JSON.stringify(openApiDocument('1.2.3')));
const entries = Object.entries(endpoints) as [EndpointName, Endpoint][];
const operationOf = ({ path, method }: Endpoint) => document.paths[path][method.toLowerCase()];

describe('the OpenAPI document', () => {
  it('lists every endpoint once', () => {
    const operations = Object.values<Record<string, { operationId: string }>>(document.paths).flatMap(
      (path) => Object.values(path).map((operation) => operation.operationId),
    );
    expect(operations.toSorted()).toEqual(Object.keys(endpoints).toSorted());
    expect(document.openapi).toBe('3.1.0');
  });

  it('gives every operation a tag, and lists experiments and clusters first', () => {
    const tags = document.tags.map(({ name }: { name: string }) => name);
    expect(tags.slice(0, 2)).toEqual(['Experiments', 'Clusters']);
    expect(new Set(entries.flatMap(([, endpoint]) => operationOf(endpoint).tags))).toEqual(new Set(tags));
    expect(operationOf(endpoints.storePack).tags).toEqual(['Experiments']);
    expect(operationOf(endpoints.getPack).tags).toEqual(['Agents']);
  });

  it('resolves every reference', () => {
    const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/components\/(\w+)\/([^"]+)"/g)];
    expect(references.length).toBeGreaterThan(20);
    for (const [, kind, name] of references) expect(document.components[kind!][name!], name).toBeDefined();
  });

  it('names every object in a union, because openapi-python-client drops the others', () => {
    const members: { properties?: object }[] = [];
    JSON.stringify(document, (key, value) => {
      if (key === 'oneOf' || key === 'anyOf') members.push(...value);
      return value;
    });
    expect(members.filter(({ properties }) => properties).length).toBe(0);
    expect(document.components.schemas.Fault.oneOf).toContainEqual({
      $ref: '#/components/schemas/FaultCrash',
    });
  });

  it('makes fields with defaults optional in requests and required in responses', () => {
    const { ClusterSpec: output, ClusterSpecInput: input } = document.components.schemas;
    expect(input.required).toEqual(['name']);
    expect(output.required).toContain('graceMs');
  });

  it('uses the request form of nested schemas in requests', () => {
    const { schemas } = document.components;
    for (const id of Object.keys(schemas).filter((each) => each.endsWith('Input')))
      for (const [, nested] of JSON.stringify(schemas[id]).matchAll(/schemas\/(\w+)/g))
        expect(schemas[`${nested}Input`], `${nested} in ${id}`).toBeUndefined();
  });

  it('marks only the query parameters without a default as required', () => {
    expect(operationOf(endpoints.search).parameters).toMatchObject([
      { name: 'cluster', required: true },
      { name: 'q', required: true },
      { name: 'node', required: false },
      { name: 'page', required: false },
    ]);
    expect(operationOf(endpoints.listEvents).parameters[1]).toMatchObject({ name: 'after', required: false });
  });

  it('assigns every problem code to an endpoint, except the one for unknown methods', () => {
    const used = new Set(entries.flatMap(([name]) => [...problemsOf(name).values()].flat()));
    expect(ProblemCode.options.filter((code) => !used.has(code))).toEqual(['method-not-allowed']);
  });

  it('has a valid example of every problem', () => {
    for (const { value } of Object.values<{ value: unknown }>(document.components.examples))
      expect(Problem.parse(value)).toEqual(value);
  });

  it.each(entries)('has the access, errors and valid examples of %s', (_, endpoint) => {
    const { description, parameters = [], requestBody, responses } = operationOf(endpoint);
    expect(description).toMatch(/^Access: .+\.$/);
    expect(Object.keys(responses)).toContain('500');
    expect(Object.keys(responses)).not.toContain('default');
    const fields = { ...endpoint.params?.shape, ...endpoint.query?.shape };
    for (const { name, example } of parameters) {
      expect(example, name).toBeDefined();
      expect(z.parse(fields[name], example)).toEqual(example);
    }
    if (typeof endpoint.body === 'object')
      endpoint.body.parse(requestBody.content['application/json'].example);
    const { response } = endpoint;
    const { content } = responses[endpoint.status];
    if (response === 'none') expect(content).toBeUndefined();
    else if (typeof response === 'string') expect(content[response].example).toMatch(/\S/);
    // Equality also rules out unknown fields, and missing fields that have a default.
    else
      expect(response.parse(content['application/json'].example)).toEqual(
        content['application/json'].example,
      );
  });
});
