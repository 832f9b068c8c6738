import { render } from 'preact';
import { App } from './app.tsx';
import { connectToServer } from './shell/session.ts';

connectToServer();
render(<App />, document.getElementById('app')!);
