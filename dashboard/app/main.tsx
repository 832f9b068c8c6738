import { render } from 'preact';
import { App, Overlays } from './app.tsx';
import { CommandPage } from './command/command-page.tsx';
import { connectToServer, isCommand } from './shell/session.ts';

function Root() {
  return isCommand.value ? (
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
