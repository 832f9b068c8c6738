export * from './address.ts';
export * from './conditions.ts';
export * from './generate-file.ts';
export * from './host.ts';
export * from './random.ts';
export * from './random-stream.ts';
export { relativeTarget } from './relative-target.ts';
export * from './sleep.ts';
export * from './transport.ts';
