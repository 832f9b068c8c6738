/**
 * Generates the control API's OpenAPI 3.1 document from the endpoint table. index.ts omits this file, so that
 * agents and the dashboard do not load the errors and examples.
 */

import * as z from 'zod';
import type { Access, Endpoint } from '../api/endpoint.ts';
import { type EndpointName, endpoints } from '../api/endpoints.ts';
import { ProblemCode } from '../api/problem.ts';
import { problemType } from '../api/problem-types.ts';
import { examples, parameterExamples } from './examples.ts';
import { exampleDetails, problemsOf } from './problems.ts';
import { tagOf, tags } from './tags.ts';

type Schemas = { [id: string]: Json };
type Json = string | number | boolean | null | undefined | Json[] | { [key: string]: Json };

const names = Object.keys(endpoints) as EndpointName[];

const accessTexts: Record<Access, string> = {
  anyone: 'anyone. This call needs no token.',
  joiner: 'a new machine. Send its join secret in the body.',
  agent: 'a machine of the cluster, with the token that it registered when it joined.',
  viewer: 'a token of any role.',
  operator: 'a token with the role operator or admin.',
  admin: 'a token with the role admin.',
};

const successTexts: Record<Endpoint['status'], string> = {
  200: 'Done.',
  201: 'Created.',
  202: 'Accepted. The work continues in the background.',
  204: 'Done. The response has no body.',
};

/** `version` is the control API's version. */
export function openApiDocument(version: string): { [key: string]: Json } {
  const inputs = inputForms();
  const schemas = componentSchemas(inputs);
  const nameMembers = memberNamer(schemas);
  for (const [id, schema] of Object.entries(schemas)) schemas[id] = nameMembers(schema, id);
  const paths: Record<string, Record<string, Json>> = {};
  for (const name of names) {
    const { path, method } = endpoints[name];
    paths[path] = { ...paths[path], [method.toLowerCase()]: nameMembers(operationOf(name, inputs), name) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Skep control API',
      version,
      description: 'Deploys clusters of peer-to-peer nodes, breaks them and measures them.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    // The default is the root of the host, which is wrong under the path of a reverse proxy.
    servers: [{ url: './' }],
    tags: tags.map(({ name, description }) => ({ name, description })),
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas,
      responses: errorResponses(),
      examples: problemExamples(),
    },
  };
}

function operationOf(name: EndpointName, inputs: Schemas): Json {
  const endpoint: Endpoint = endpoints[name];
  const { access, adminSwitch, body } = endpoint;
  const example = examples[name] as { body?: Json; response?: Json };
  const parameters = [...parametersOf(endpoint.params, 'path'), ...parametersOf(endpoint.query, 'query')];
  const errors = [...problemsOf(name)].map(([status, codes]) => [
    status,
    { $ref: `#/components/responses/${codes.join('.')}` },
  ]);
  return {
    operationId: name,
    tags: [tagOf(name)],
    summary: endpoint.summary,
    description: `Access: ${accessTexts[access]}${adminSwitch ? ` Only an admin may set \`${adminSwitch}\`.` : ''}`,
    security: access === 'anyone' || access === 'joiner' ? [] : [{ token: [] }],
    ...(parameters.length > 0 && { parameters }),
    ...(body && { requestBody: { required: true, content: requestOf(endpoint, inputs, example.body) } }),
    responses: { [endpoint.status]: responseOf(endpoint, example.response), ...Object.fromEntries(errors) },
  };
}

function requestOf({ body, bodyWithUnits }: Endpoint, inputs: Schemas, example: Json): Json {
  if (typeof body === 'string') return { [body]: { schema: { type: 'string', format: 'binary' }, example } };
  const plain = schemaOf(body!, inputs);
  const schema = bodyWithUnits ? { anyOf: [schemaOf(bodyWithUnits, inputs), plain] } : plain;
  return { 'application/json': { schema, example } };
}

function responseOf({ status, response }: Endpoint, example: Json): Json {
  const description = successTexts[status];
  if (response === 'none') return { description };
  if (typeof response !== 'string')
    return { description, content: { 'application/json': { schema: schemaOf(response), example } } };
  // In OpenAPI, the schema of a stream describes one event.
  const schema = { type: response === 'text/event-stream' ? 'object' : 'string' };
  return { description, content: { [response]: { schema, example } } };
}

/** One response for each set of problem codes that share a status in some endpoint. */
function errorResponses(): Schemas {
  const sets = names.flatMap((name) => [...problemsOf(name).values()]);
  return Object.fromEntries(sets.map((codes) => [codes.join('.'), errorResponseOf(codes)]));
}

function errorResponseOf(codes: ProblemCode[]): Json {
  return {
    description: codes.map((code) => `- \`${code}\`: ${problemType(code).title}.`).join('\n'),
    content: {
      'application/problem+json': {
        schema: { allOf: [{ $ref: reference('Problem') }, { properties: { code: { enum: codes } } }] },
        examples: Object.fromEntries(codes.map((code) => [code, { $ref: `#/components/examples/${code}` }])),
      },
    },
  };
}

function problemExamples(): Schemas {
  return Object.fromEntries(
    ProblemCode.options.map((code) => [
      code,
      { value: { ...problemType(code), code, detail: exampleDetails[code] } },
    ]),
  );
}

function parametersOf(schema: z.ZodObject | undefined, place: 'path' | 'query'): Json[] {
  return Object.entries<z.ZodType>(schema?.shape ?? {}).map(([name, field]) => ({
    name,
    in: place,
    description: field.description,
    required: !field.safeParse(undefined).success,
    schema: schemaOf(field),
    example: parameterExamples[name as keyof typeof parameterExamples],
  }));
}

const reference = (id: string): string => `#/components/schemas/${id}`;

/**
 * Converts a schema to JSON Schema, or to a reference if it has an id. Pass `inputs` to get the request form,
 * in which fields with defaults are optional.
 */
function schemaOf(schema: z.ZodType, inputs?: Schemas): Json {
  const id = schema.meta()?.id;
  if (id !== undefined) return withReferences({ $ref: id }, inputs);
  if (schema instanceof z.ZodArray) {
    return { type: 'array', items: schemaOf(schema.element as z.ZodType, inputs) };
  }
  const io = inputs === undefined ? 'output' : 'input';
  const { $defs: _, ...plain } = cleaned(z.toJSONSchema(schema, { io }));
  return withReferences(plain, inputs);
}

/** Points all references at the components, and at the request form for those in `inputs`. */
function withReferences(schema: Json, inputs: Schemas = {}): Json {
  return JSON.parse(JSON.stringify(schema), (key, value) => {
    if (key !== '$ref') return value;
    const id = value.split('/').at(-1);
    return reference(id in inputs ? `${id}Input` : id);
  });
}

function componentSchemas(inputs: Schemas): Schemas {
  const renamed = Object.entries(inputs).map(([id, schema]) => [
    `${id}Input`,
    withReferences(schema, inputs),
  ]);
  return { ...registered('output'), ...Object.fromEntries(renamed) };
}

/**
 * Returns a function that moves the objects in unions to `schemas`, and refers to them. Some generators of clients
 * drop a member that has no name. Equal members share one name.
 */
function memberNamer(schemas: Schemas): (value: Json, owner: string) => Json {
  const ids = new Map<string, string>();
  const named = (member: Schemas, owner: string, field: string): Json => {
    const schema = visit(member, owner, field);
    if (member.properties === undefined) return schema;
    const text = JSON.stringify(schema);
    if (!ids.has(text)) {
      const name = pascalCase(`${owner}-${field}-${labelOf(member)}`);
      let id = name;
      for (let count = 2; id in schemas; count++) id = `${name}${count}`;
      ids.set(text, id);
      schemas[id] = schema;
    }
    return { $ref: reference(ids.get(text)!) };
  };
  const visit = (value: Json, owner: string, field = ''): Json => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    return mapValues(value, (part, key) => {
      if (key === 'oneOf' || key === 'anyOf')
        return (part as Schemas[]).map((each) => named(each, owner, field));
      if (key === 'properties') return mapValues(part as Schemas, (each, name) => visit(each, owner, name));
      return visit(part, owner, field);
    });
  };
  return visit;
}

/** The word that tells a member from the others: its `kind`, or else the name of its first field. */
function labelOf({ properties, required }: Schemas): Json {
  const fields = properties as Record<string, Schemas>;
  return fields.kind?.const ?? (required as string[] | undefined)?.[0] ?? Object.keys(fields)[0];
}

const pascalCase = (text: string) => text.replace(/(?:^|-+)(\w)/g, (_, first) => first.toUpperCase());

const mapValues = (object: Schemas, change: (value: Json, key: string) => Json): Schemas =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value, key)]));

/** Registered schemas whose input form differs from the output form in more than strictness. */
function inputForms(): Schemas {
  const comparable = (schema: Json) =>
    JSON.stringify(schema, (key, value) => (key === 'additionalProperties' ? undefined : value));
  const output = registered('output');
  const input = Object.entries(registered('input'));
  // A schema also differs if it refers to one that differs, so repeat until the result stops growing.
  for (let found: Schemas = {}; ; ) {
    const differing = input.filter(
      ([id, schema]) => comparable(withReferences(schema, found)) !== comparable(output[id]),
    );
    if (differing.length === Object.keys(found).length) return found;
    found = Object.fromEntries(differing);
  }
}

function registered(io: 'input' | 'output'): Schemas {
  const { schemas } = z.toJSONSchema(z.globalRegistry, { io, uri: reference });
  return Object.fromEntries(Object.entries(schemas).map(([id, schema]) => [id, cleaned(schema)]));
}

function cleaned(schema: object): Schemas {
  const { $schema: _schema, $id: _id, ...rest } = schema as Schemas;
  return rest;
}
