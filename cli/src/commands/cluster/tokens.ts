/** `skep tokens` creates, lists, rotates and revokes the named tokens of a control API. */
import {
  describeTime,
  type IssuedToken,
  roleRights,
  TokenName,
  type TokenRole,
  type TokenView,
  tokenRoles,
} from '@skep/contract';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import { replaceSavedToken } from '../../api/shared-apis.ts';
import { parseTimeBetween } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { formatTable, printable } from '../../basics/terminal/format.ts';
import { type ApiFlags, connect, withApiOptions } from '../../operations/daemon/connect.ts';

const HELP = `
Roles:
${tokenRoles.map((role) => `  ${role.padEnd(8)}  may ${roleRights[role]}`).join('\n')}

  skep tokens create alice --role operator --expires-in 30d >alice.token
  skep nodes stop db-1 --token-file alice.token
  skep tokens revoke alice`;

interface IssueFlags extends ApiFlags {
  /** Milliseconds. */
  readonly expiresIn?: number;
}

function parseName(text: string): string {
  const { error } = TokenName.safeParse(text);
  if (error) throw new InvalidArgumentError(`${error.issues[0]!.message}`);
  return text;
}

const subcommand = (name: string, description: string) =>
  withApiOptions(new Command(name).description(description));
const nameArgument = () =>
  new Argument('<name>', 'name of the token, such as alice or ci').argParser(parseName);
/** It needs a unit, because 30 could mean days. */
const lifetime = (byDefault: string) =>
  new Option('--expires-in <time>', `lifetime, such as 12h or 30d (default: ${byDefault})`).argParser(
    (text) => parseTimeBetween(text, '1s', '3650d'),
  );

export function tokensCommand(perform: Perform): Command {
  const listing = subcommand('list', 'List the tokens, without their secrets').action((flags: ApiFlags) =>
    perform(flags, (context) => list(context, flags)),
  );
  const creation = subcommand('create', 'Create a token, and print its secret once')
    .addArgument(nameArgument())
    .addOption(new Option('--role <role>', 'what the token may do').choices(tokenRoles).makeOptionMandatory())
    .addOption(lifetime('no end'))
    .action((name: string, flags: IssueFlags & { role: TokenRole }) =>
      perform(flags, async (context) => {
        const { api } = await connect(context, flags);
        print(
          context,
          await api.createToken({ body: { name, role: flags.role, expiresInMs: flags.expiresIn } }),
        );
      }),
    );
  const rotation = subcommand('rotate', 'Give a token a new secret, and end all that uses the old one')
    .addArgument(nameArgument())
    .addOption(lifetime('until the same time as before'))
    .action((name: string, flags: IssueFlags) => perform(flags, (context) => rotate(context, name, flags)));
  const revocation = subcommand('revoke', 'Revoke a token, and end its streams, terminals and sign-ins')
    .addArgument(nameArgument())
    .action((name: string, flags: ApiFlags) => perform(flags, (context) => revoke(context, name, flags)));
  return new Command('tokens')
    .addHelpText('after', HELP)
    .addCommand(listing, { isDefault: true })
    .addCommand(creation)
    .addCommand(rotation)
    .addCommand(revocation);
}

function describeExpiry({ expiresAtMs, isExpired }: TokenView): string {
  if (expiresAtMs === undefined) return 'never';
  return `${describeTime(expiresAtMs)}${isExpired ? ' (expired)' : ''}`;
}

async function list(context: Context, flags: ApiFlags): Promise<void> {
  const { api } = await connect(context, flags);
  const tokens = await api.listTokens({});
  context.output.result(tokens);
  const rows = tokens.map((token) => [
    token.name,
    token.role,
    token.createdAtMs === undefined ? '-' : describeTime(token.createdAtMs),
    printable(token.createdBy ?? '-'),
    describeExpiry(token),
  ]);
  for (const line of formatTable(['NAME', 'ROLE', 'CREATED', 'BY', 'EXPIRES'], rows))
    context.output.line(line);
}

/** Only the secret goes to the standard output, so that a script can save it. */
function print({ output }: Context, issued: IssuedToken): void {
  const { name, role, expiresAtMs, token } = issued;
  output.result(issued);
  output.line(token);
  const expiry = expiresAtMs === undefined ? '' : `, until ${describeTime(expiresAtMs)}`;
  output.note(
    `The token ${name} has the role ${role}${expiry}. Save it now, because this is the only time that Skep prints it.`,
  );
}

async function rotate(context: Context, name: string, flags: IssueFlags): Promise<void> {
  const { api, token: own } = await connect(context, flags);
  const before = await api.getSession({});
  const issued = await api.rotateToken({
    params: { tokenName: name },
    body: { expiresInMs: flags.expiresIn },
  });
  print(context, issued);
  if (before.name === name) replaceSavedToken(stateDirectory(context.env), own!, issued.token);
}

async function revoke(context: Context, name: string, flags: ApiFlags): Promise<void> {
  const { output } = context;
  const { api } = await connect(context, flags);
  const before = await api.getSession({});
  const tokens = await api.listTokens({});
  await api.revokeToken({ params: { tokenName: name } });
  output.result({ name });
  output.line(`Revoked the token ${name}.`);
  if (name === 'viewer')
    output.note(
      'Links to the dashboard now work only once. For shared links, run `skep tokens create viewer --role viewer`.',
    );
  const created = tokens.filter(
    (token) => token.createdBy === name && token.name !== name && !token.isExpired,
  );
  if (created.length > 0)
    output.note(
      `${name} has created or rotated these tokens, which still work: ${created.map((token) => token.name).join(', ')}.`,
    );
  if (tokens.find((token) => token.name === name)?.role === 'admin')
    output.note(
      'An admin could read the token viewer and all secrets of your programs. Rotate those that matter.',
    );
  if (before.name === name)
    output.note('This command has used that token. From now on, add --token-file with another one.');
}
