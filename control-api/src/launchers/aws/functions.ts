/** Invokes the Lambda functions of a deployment and converts their failures to readable errors. */
import { InvokeCommand, type LambdaClient } from '@aws-sdk/client-lambda';
import { parseIgnoringUnknownFields } from '@skep/contract';
import * as z from 'zod';

export type FunctionErrorCode =
  /** The function ran and threw an error. */
  | 'failed'
  /** The call failed or its response was invalid. The function may or may not have run. */
  | 'no-answer';

/** The names that Lambda, CloudWatch and EC2 give to the error of a throttled call. */
const throttlingErrors = ['TooManyRequestsException', 'ThrottlingException', 'RequestLimitExceeded'];

export class FunctionError extends Error {
  override readonly name = 'FunctionError';
  readonly code: FunctionErrorCode;
  constructor(code: FunctionErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }

  /** Whether AWS has throttled this call, or a call that the function made. */
  get isThrottled(): boolean {
    return throttlingErrors.includes(Object(this.cause).name);
  }
}

/** The response that Lambda returns when a function throws. */
const Thrown = z.object({ errorMessage: z.string(), errorType: z.string().optional() });

export class AwsFunctions {
  readonly #lambda: LambdaClient;

  constructor(components: { lambda: LambdaClient }) {
    this.#lambda = components.lambda;
  }

  /** `name` is the function's name or ARN. Rejects with `FunctionError`. */
  async call<Answer extends z.ZodType>(
    name: string,
    request: unknown,
    answer: Answer,
  ): Promise<z.infer<Answer>> {
    const { payload, hasThrown } = await this.#invoke(name, request);
    if (hasThrown) {
      const thrown = Thrown.safeParse(payload).data;
      throw new FunctionError(
        'failed',
        `${name} failed: ${thrown?.errorMessage ?? 'see its log for the reason'}`,
        { cause: { name: thrown?.errorType } },
      );
    }
    // During a deployment, the function may already have a later version than its caller.
    const read = parseIgnoringUnknownFields(answer as z.ZodType<z.infer<Answer>>, payload);
    if (read.success) return read.data;
    const why = z.prettifyError(read.error).replaceAll('\n', ' ');
    throw new FunctionError('no-answer', `${name} returned an invalid response: ${why}; deploy it again`);
  }

  async #invoke(name: string, request: unknown): Promise<{ payload: unknown; hasThrown: boolean }> {
    try {
      const { Payload, FunctionError: thrown } = await this.#lambda.send(
        new InvokeCommand({ FunctionName: name, Payload: new TextEncoder().encode(JSON.stringify(request)) }),
      );
      return {
        payload: JSON.parse(new TextDecoder().decode(Payload)) as unknown,
        hasThrown: thrown !== undefined,
      };
    } catch (error) {
      const { name: code, message } = error as Error;
      throw new FunctionError('no-answer', `${name} could not be called: ${code}: ${message}`, {
        cause: error,
      });
    }
  }
}
