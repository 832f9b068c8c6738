/** Option handling shared by the searches. */

/** Runs a search and returns its exit code. If `read` throws, prints the error and returns 2. */
export async function withOptions<Options>(
  read: () => Options,
  run: (options: Options) => Promise<number>,
): Promise<number> {
  let options: Options;
  try {
    options = read();
  } catch (error) {
    console.error(`${(error as Error).message}; see npm run soak -- --help`);
    return 2;
  }
  return run(options);
}
