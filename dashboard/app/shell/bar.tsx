import type { ComponentChildren } from 'preact';
import { Action, copy } from './dialog.tsx';
import { linkTo, type Route } from './route.ts';
import { isCommand, session } from './session.ts';
import { hexagon } from './sign.tsx';
import { RoleButton } from './sign-in.tsx';
import { toggleTheme } from './theme.ts';

/** The bar at the top. `linked` returns what a copied link needs beyond the URL. */
export function Bar({ children, linked }: { children?: ComponentChildren; linked?: () => Route }) {
  const isSignedIn = typeof session.value === 'object';
  return (
    <header class="top">
      <button type="button" class="skip" onClick={() => document.getElementById('stage')?.focus()}>
        Skip to the content
      </button>
      <div class="logo">
        <svg width="20" height="22" viewBox="-10 -11 20 22" aria-hidden="true">
          <path d={hexagon(10)} />
        </svg>
        <span>Skep</span>
      </div>
      {children}
      <div class="end">
        {isSignedIn && (isCommand.value ? <small>Read-only</small> : <RoleButton />)}
        {linked && <Action onClick={() => copy(linkTo(linked()), 'the link')}>Copy link</Action>}
        <button
          type="button"
          class="btn icon"
          aria-label="Switch between dark and light"
          onClick={toggleTheme}
        >
          <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true">
            <circle cx="8" cy="8" r="6.2" fill="none" stroke="currentColor" stroke-width="1.6" />
            <path d="M8 1.8a6.2 6.2 0 0 1 0 12.4Z" fill="currentColor" />
          </svg>
        </button>
      </div>
    </header>
  );
}
