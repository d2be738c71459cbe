/** States in large letters, for a screen on a wall that nobody touches. */
import { useEffect, useState } from 'preact/hooks';
import { allServers, moduleNames } from '../lib/live.ts';
import { clusterFaults, faultText } from '../parts/alerts.tsx';
import { marked, upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { toneOfModule, wholeOf } from '../tones.ts';
import { headline, verdictOf } from '../words.ts';
import '../styles/wall.css';

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });

export function Wall() {
  const [now, setNow] = useState(() => Date.now());
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    document.documentElement.classList.add('wall');
    return () => {
      clearInterval(timer);
      document.documentElement.classList.remove('wall');
    };
  }, []);
  const servers = allServers();
  const { tone, text: title } = wholeOf(headline(moduleNames.value, servers), servers);
  const alerts = clusterFaults();
  return (
    <div class="wall">
      <header class={tone}>
        <Mark tone={tone} />
        <h1 tabIndex={-1}>{title}</h1>
        <time>{clock.format(now)}</time>
      </header>
      <ul>
        {moduleNames.value.map((name) => {
          const verdict = verdictOf(name, servers);
          const own = toneOfModule(verdict, servers);
          return (
            <li key={name} class={own}>
              <Mark tone={own} label={verdict.health} />
              <b>{name}</b>
              <p>{marked(upper(verdict.text))}</p>
            </li>
          );
        })}
      </ul>
      {alerts.slice(0, 3).map(({ key, text, nodes }) => (
        <p key={key} class="alert">
          {nodes.length > 0 && `${nodes.join(', ')}: `}
          {faultText(text)}
        </p>
      ))}
      <p class="leave">
        <a href="#/">Leave the wall display</a>
      </p>
    </div>
  );
}
