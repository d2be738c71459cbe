/** The parts that the dialogs of the Alerts page share. */
import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { useAction } from '../../lib/action.ts';
import { Dialog } from '../../parts/dialog.tsx';
import { ErrorNotice } from '../../parts/notice.tsx';
import type { Field } from './kinds.ts';

/** Sends a change below `api/v1/alerts/`, after which the page asks the servers again. */
export type Change = (method: 'PUT' | 'DELETE', path: string, json?: unknown) => Promise<void>;

interface FormProps {
  readonly title: string;
  readonly button: string;
  readonly isDanger?: boolean;
  readonly wide?: boolean;
  readonly onSubmit: () => Promise<void>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Stays open, with what was typed, if the change is refused. */
export function FormDialog({
  title,
  button,
  isDanger = false,
  wide = false,
  onSubmit,
  onClose,
  children,
}: FormProps) {
  const { isBusy, error, run } = useAction();
  const submit = (event: Event): void => {
    event.preventDefault();
    run(() => onSubmit().then(onClose));
  };
  return (
    <Dialog title={title} onClose={onClose} wide={wide} hasInput>
      <form class="macros" onSubmit={submit}>
        <div class="fields">{children}</div>
        {error !== null && <ErrorNotice error={error} />}
        <div class="buttons">
          <button type="submit" class={isDanger ? 'danger' : 'primary'} disabled={isBusy}>
            {isBusy ? 'One moment …' : button}
          </button>
          <button type="button" autofocus={isDanger} onClick={onClose}>
            Cancel
          </button>
        </div>
      </form>
    </Dialog>
  );
}

interface InputProps extends Field {
  readonly value: string;
  readonly onValue: (value: string) => void;
  readonly isSecret?: boolean;
}

export function Input({
  label,
  help,
  isRequired = false,
  choices,
  isSecret = false,
  value,
  onValue,
}: InputProps) {
  const id = useId();
  const common = {
    id,
    value,
    required: isRequired,
    'aria-describedby': help === undefined ? undefined : `${id}-help`,
    onInput: (event: { readonly currentTarget: { readonly value: string } }) =>
      onValue(event.currentTarget.value),
  };
  return (
    <div class="macro">
      <label for={id}>
        {label} {!isRequired && choices === undefined && <span class="muted">(optional)</span>}
      </label>
      {choices !== undefined ? (
        <select {...common} value={value || Object.keys(choices)[0]}>
          {Object.entries(choices).map(([key, text]) => (
            <option key={key} value={key}>
              {text}
            </option>
          ))}
          {/* The file may spell a value in another way. */}
          {value !== '' && !(value in choices) && <option>{value}</option>}
        </select>
      ) : isSecret ? (
        <input {...common} type="password" autocomplete="new-password" />
      ) : (
        <input {...common} autocomplete="off" spellcheck={false} />
      )}
      {help !== undefined && (
        <p class="muted" id={`${id}-help`}>
          {help}
        </p>
      )}
    </div>
  );
}
