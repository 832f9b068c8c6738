import { roleRights } from '@skep/contract/api/token-roles';
import { useState } from 'preact/hooks';
import { AuditDialog } from './audit.tsx';
import { Action, copy, Dialog, Problem, show, tell } from './dialog.tsx';
import { linkTo } from './route.ts';
import {
  api,
  isAdmin,
  messageOf,
  role,
  session,
  signInProblem,
  signInWithToken,
  signOut,
} from './session.ts';

const advice = (
  <p>
    Open the link that <code>skep dashboard</code> or <code>skep ui</code> prints, or paste a token.
  </p>
);
const tokenInput = (
  <input type="password" name="token" aria-label="Token" placeholder="Token" autocomplete="off" required />
);

async function submitToken(token: string): Promise<void> {
  await signInWithToken(token.trim()).catch((error) => {
    throw messageOf(error) === 'unknown token' || /[^!-~]/.test(token.trim())
      ? new Error('The server does not know this token.')
      : error;
  });
}

/** Fills the page while the server accepts no token. */
export function SignInPage() {
  const [error, setError] = useState<string | undefined>(undefined);
  function submit(event: SubmitEvent) {
    event.preventDefault();
    submitToken(String(new FormData(event.target as HTMLFormElement).get('token'))).catch((failure) =>
      setError(messageOf(failure)),
    );
  }
  return (
    <section class="empty" id="stage">
      <h1>Sign in</h1>
      {advice}
      <form class="add" onSubmit={submit}>
        {tokenInput}
        <button type="submit" class="btn strong">
          Sign in
        </button>
      </form>
      <Problem text={error ?? signInProblem.value} />
    </section>
  );
}

async function copyViewerLink() {
  const { token } = await api.getViewerToken({});
  if (token === undefined) tell('The token viewer is revoked. Run: skep tokens create viewer --role viewer');
  else await copy(`${linkTo()}&token=${token}`, 'a link with the read-only token');
}

const roleLabels = { viewer: 'Viewer', operator: 'Operator', admin: 'Admin' };

/** Shows the user's role, and lets the user change it. */
export function RoleButton() {
  const name = typeof session.value === 'object' ? session.value.name : undefined;
  const dialog =
    role.value === 'viewer' ? (
      <Dialog
        title="You can only watch"
        confirm="Sign in"
        onConfirm={({ text }) => submitToken(text('token'))}
      >
        {signInProblem.value && <p>{signInProblem.value}</p>}
        {advice}
        <div class="add">{tokenInput}</div>
      </Dialog>
    ) : (
      <Dialog title={`You are an ${role.value}`} confirm="Sign out" onConfirm={signOut}>
        <p>
          Your token is <b>{name}</b>. You may {isAdmin.value ? '' : 'read, and '}
          {roleRights[role.value]}.
        </p>
        {isAdmin.value && (
          <p>
            “Copy link” never includes a token. To let others watch, give them a link that has the read-only
            token.
          </p>
        )}
        <div class="row">
          <Action onClick={() => show(<AuditDialog />)}>Show who did what</Action>
          {isAdmin.value && <Action onClick={copyViewerLink}>Copy a link for viewers</Action>}
        </div>
      </Dialog>
    );
  return (
    <button type="button" class="chip" onClick={() => show(dialog)}>
      {roleLabels[role.value]}
    </button>
  );
}
