/** The handlers for tokens, sign-ins and the audit record. */
import type { accessEndpoints } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { withoutSecrets } from '../access/audit-entries.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';

type Names =
  | keyof typeof accessEndpoints
  | 'getSession'
  | 'createSignInCode'
  | 'signIn'
  | 'signOut'
  | 'getViewerToken';

export function createAccessHandlers({
  tokens,
  signIns,
  audit,
  features,
}: HandlerComponents): Pick<Handlers, Names> {
  return {
    getSession: async ({ caller: { name, role } }) => defined({ role, name, ...features }),
    createSignInCode: async ({ caller }) => ({ code: signIns.createCode(caller) }),
    async signIn({ body }) {
      const { token, grant } = signIns.redeem(body.code);
      await audit.add({ by: grant.name, action: 'signIn' });
      return { token };
    },
    signOut: async ({ request }) =>
      void signIns.end(request.headers.get('authorization')!.split(' ').at(-1)!),
    getViewerToken: async () => defined({ token: tokens.viewerToken }),

    listTokens: async () => tokens.list(),
    createToken: ({ caller, body }) => tokens.create(caller, body),
    rotateToken: ({ caller, params, body }) => tokens.rotate(caller, params.tokenName, body.expiresInMs),
    revokeToken: async ({ caller, params }) => void (await tokens.revoke(caller, params.tokenName)),

    async listAudit({ query: { by, cluster, refused, limit }, isAdmin }) {
      const entries = (await audit.list())
        .filter((entry) => by === undefined || entry.by === by)
        .filter((entry) => cluster === undefined || entry.cluster === cluster)
        .filter(({ refusal }) => refused === undefined || (refusal !== undefined) === (refused === 'true'))
        .slice(-limit);
      return isAdmin ? entries : entries.map(withoutSecrets);
    },
  };
}
