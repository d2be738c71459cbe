/** Starts the page. */
import { render } from 'preact';
import { App } from './app.tsx';
import { loadSession } from './lib/session.ts';
import './styles/base.css';
import './styles/frame.css';
import './styles/parts.css';
import './styles/overview.css';
import './styles/module.css';

const root = document.getElementById('page');
if (root !== null) render(<App />, root);

const retryMs = 1000;

/** The server may be starting while somebody opens the page. */
async function begin(): Promise<void> {
  try {
    await loadSession();
  } catch {
    setTimeout(() => void begin(), retryMs);
  }
}
void begin();
