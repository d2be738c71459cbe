/**
 * Buttons for orders. What an order would do is said first, and the more it could harm, the more it takes to
 * give it: nothing, a second click elsewhere, or the name of the module.
 */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { ModuleSummary } from '../../contract/answers/overview.ts';
import type { Preview } from '../../contract/answers/operation.ts';
import { call, ofModule, Refusal, sentenceOf } from '../lib/api.ts';
import { carryOut } from '../lib/operations.ts';
import { type Order, ordersFor } from '../lib/orders.ts';
import { may } from '../lib/session.ts';
import { Dialog } from './dialog.tsx';
import { Menu } from './menu.tsx';
import { Notice, RecordText } from './notice.tsx';

interface Asked {
  readonly order: Order;
  readonly preview: Preview;
}

/** A double click on the button that opens a dialog must not confirm it. */
const armedAfterMs = 500;

/** An older server cannot say what an order would do. */
const unknown: Preview = {
  consequence: 'This server cannot say in advance what this order would do.',
  danger: 'confirm',
  refusal: null,
};

/** What an order does depends on the state of the server, which may change while a dialog is open. */
const overtaken: Preview = {
  consequence: '',
  danger: 'confirm',
  refusal: {
    code: '',
    message: 'the state has changed since you asked, so nothing was ordered',
    hint: 'Look at the present state first.',
  },
};

/** Stands for a preview that could not be read. */
export function refusedBy(error: unknown): Preview {
  const { code, hint } = error instanceof Refusal ? error : { code: '', hint: '' };
  return { ...unknown, refusal: { code, message: sentenceOf(error), hint } };
}

async function previewOf(node: string, module: string, order: Order): Promise<Preview> {
  const { verb } = order;
  try {
    const query = new URLSearchParams({ verb });
    return await call<Preview>(ofModule(node, module, `/preview?${query.toString()}`));
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) {
      // Orders that discard something are reserved for administrators.
      return { ...unknown, danger: order.needs === 'admin' ? 'name' : 'confirm' };
    }
    if (error instanceof Refusal) return refusedBy(error);
    throw error;
  }
}

export function Orders({
  module,
  node,
}: {
  readonly module: ModuleSummary;
  readonly node: string;
}) {
  const asked = useSignal<Asked | null>(null);
  const isBusy = useSignal(false);
  const orders = ordersFor(module, node).filter(({ needs }) => may(needs));
  const give = async (order: Order): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    try {
      const preview = await previewOf(node, module.name, order);
      if (preview.danger === 'none' && preview.refusal === null) {
        void carryOut(node, module.name, order);
      } else asked.value = { order, preview };
    } catch {
      asked.value = { order, preview: { ...unknown, consequence: `${node} does not answer.` } };
    } finally {
      isBusy.value = false;
    }
  };
  const isOffered = ({ order }: Asked): boolean =>
    orders.some(({ verb, label }) => verb === order.verb && label === order.label);
  const frequent = orders.filter(({ isFrequent }) => isFrequent);
  const rare = orders.filter(({ isFrequent }) => !isFrequent);
  const question = asked.value;
  if (orders.length === 0) return null;
  return (
    <div class="orders">
      {frequent.map((order) => (
        <button type="button" key={order.verb} onClick={() => void give(order)}>
          {order.label}
        </button>
      ))}
      {rare.length > 0 && (
        <Menu title="More" label={`More orders for ${node}`}>
          <ul>
            {rare.map((order) => (
              <li key={order.verb}>
                <button type="button" onClick={() => void give(order)}>
                  {order.label}
                </button>
              </li>
            ))}
          </ul>
        </Menu>
      )}
      {question !== null && (
        <Confirm
          label={question.order.label}
          subject={`${module.name} on ${node}`}
          name={module.name}
          preview={isOffered(question) ? question.preview : overtaken}
          onConfirm={() => void carryOut(node, module.name, question.order)}
          onClose={() => {
            asked.value = null;
          }}
        />
      )}
    </div>
  );
}

interface ConfirmProps {
  readonly label: string;
  readonly subject: string;
  /** What must be typed if the danger is `name`. */
  readonly name: string;
  readonly preview: Preview;
  readonly onConfirm: () => void;
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}

export function Confirm({
  label,
  subject,
  name,
  preview: { consequence, danger, refusal },
  onConfirm,
  onClose,
  children,
}: ConfirmProps) {
  const [typed, setTyped] = useState('');
  const openedMs = useRef(performance.now());
  const isReady = danger !== 'name' || typed.trim() === name;
  const confirm = (): void => {
    if (!isReady || performance.now() - openedMs.current < armedAfterMs) return;
    onConfirm();
    onClose();
  };
  return (
    <Dialog title={`${label}: ${subject}`} onClose={onClose}>
      {refusal === null ? (
        <p class="consequence">{consequence}</p>
      ) : (
        <Notice>
          <RecordText record={refusal} />
        </Notice>
      )}
      {children}
      {refusal === null && danger === 'name' && (
        <label class="field">
          <span>
            Type <b>{name}</b> to confirm
          </span>
          <input
            value={typed}
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => setTyped(event.currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key === 'Enter') confirm();
            }}
          />
        </label>
      )}
      <div class="buttons">
        {refusal === null && (
          <button
            type="button"
            class={danger === 'name' ? 'danger' : 'primary'}
            disabled={!isReady}
            onClick={confirm}
          >
            {label}
          </button>
        )}
        <button type="button" autofocus onClick={onClose}>
          {refusal === null ? 'Cancel' : 'Close'}
        </button>
      </div>
    </Dialog>
  );
}
