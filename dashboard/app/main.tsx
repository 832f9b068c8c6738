import { render } from 'preact';
import { App, Overlays } from './app.tsx';
import { CommandPage } from './command/command-page.tsx';
import { route } from './shell/route.ts';
import { connectToServer, session } from './shell/session.ts';

function Root() {
  const isCommand = typeof session.value === 'object' && route.peek().from === 'run';
  return isCommand ? (
    <>
      <CommandPage />
      <Overlays />
    </>
  ) : (
    <App />
  );
}

connectToServer();
render(<Root />, document.getElementById('app')!);
