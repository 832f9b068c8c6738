/** Converts zod's validation errors into messages for the author of a scenario. */
import type * as z from 'zod';
import { fileField, withFileFieldNames } from './file-form.ts';

export interface ScenarioIssue {
  /** The field's path, using the names in the file. Empty for the scenario as a whole. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

/** Returns one issue per error, in field order. */
export function scenarioIssues(error: z.ZodError): ScenarioIssue[] {
  return error.issues.flatMap((issue) => {
    const found = deepest(issue);
    const path = found.path.map((part) => (typeof part === 'number' ? part : String(part)));
    return found.code === 'unrecognized_keys'
      ? found.keys.map((key) => ({ path: [...path, key], message: unknownField(key) }))
      : [{ path, message: messageOf(found) }];
  });
}

type Issue = z.core.$ZodIssue;

/** For a union, returns the error of the alternative that matched the input best. */
function deepest(issue: Issue): Issue {
  if (issue.code !== 'invalid_union' || issue.message !== 'Invalid input') return issue;
  const inner = issue.errors.flat().map((each) => deepest(each));
  const [best] = inner.sort((one, other) => other.path.length - one.path.length);
  const isClear = best !== undefined && (best.path.length > 0 || inner.length === 1);
  if (isClear) return { ...best, path: [...issue.path, ...best.path] } as Issue;
  // No alternative matched best, so report all their errors.
  const wanted = [...new Set(inner.map(({ message }) => message))].join(' Or: ');
  return { ...issue, message: wanted } as Issue;
}

function messageOf(found: Issue): string {
  switch (found.code) {
    case 'invalid_type':
      return found.input === undefined && found.message.includes('received undefined')
        ? 'This field is required.'
        : toSentence(found.message.replace(/^Invalid input: /, ''));
    case 'invalid_union':
      return found.errors
        .flat()
        .some(({ path, message }) => !path.length && message.includes('received undefined'))
        ? `This field is required. ${toSentence(found.message)}`
        : toSentence(found.message);
    case 'too_small':
    case 'too_big':
      return limitMessage(found);
    default:
      return toSentence(found.message.replace(/^Invalid (input|string): /, ''));
  }
}

function limitMessage(issue: Extract<Issue, { code: 'too_small' | 'too_big' }>): string {
  const counted = issue.origin === 'string' ? ' characters' : issue.origin === 'array' ? ' entries' : '';
  return issue.code === 'too_small'
    ? `The minimum is ${issue.minimum}${counted}.`
    : `The maximum is ${issue.maximum}${counted}.`;
}

function unknownField(key: string): string {
  if (key === 'seeds') {
    return 'There is no field seeds. Write seeders for the peers that start with a file, or repeats for several random seeds.';
  }
  if (key === 'recovery')
    return 'There is no field recovery here. It belongs at the top level of the scenario.';
  const { name } = fileField(key);
  return name === key
    ? `There is no field ${key} here.`
    : `There is no field ${key} here: write ${name}, and add the unit to the value.`;
}

/** Formats a message as a sentence with the file's field names. Does not capitalise names such as peer-1. */
function toSentence(message: string): string {
  const text = withFileFieldNames(message);
  const whole = /^[a-z]+[ ,]/.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  return /[.!?]$/.test(whole) ? whole : `${whole}.`;
}
