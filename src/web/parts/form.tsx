/** The macros of a configuration as a form. Errors stand at the field that causes them. */
import { useId, useState } from 'preact/hooks';
import type { FormField } from '../../contract/answers/configuration.ts';
import { marked, upper } from './notice.tsx';
import '../styles/form.css';

export interface FormProps {
  readonly fields: readonly FormField[];
  /** What has been typed, by the name of the macro. */
  readonly values: Readonly<Record<string, string>>;
  /** The values to which the errors belong. Those of a former value are not shown. */
  readonly reviewed: Readonly<Record<string, string>>;
  readonly onValue: (name: string, value: string) => void;
  /** Shows the errors of fields that nobody has touched, too. */
  readonly isStrict: boolean;
}

export function MacroForm({ fields, ...rest }: FormProps) {
  const usual = fields.filter(({ isAdvanced }) => !isAdvanced);
  const advanced = fields.filter(({ isAdvanced }) => isAdvanced);
  const hasError = rest.isStrict && advanced.some(({ errors }) => errors.length > 0);
  return (
    <div class="macros">
      {usual.map((field) => (
        <Field key={field.name} field={field} {...rest} />
      ))}
      {advanced.length > 0 && (
        <details open={hasError}>
          <summary>More settings, which usually stay as they are</summary>
          <div class="macros">
            {advanced.map((field) => (
              <Field key={field.name} field={field} {...rest} />
            ))}
          </div>
        </details>
      )}
    </div>
  );
}

/** Words for the names that the ready-made modules use. Other macros keep their own names. */
const labels: Readonly<Record<string, string>> = {
  UNIT: 'Service',
  VIP: 'Virtual IP',
  DIR: 'Directory of the data',
  LAN: 'Network for the copy',
  PORT: 'Port',
  PASSWORD: 'Password',
  SERVICES: 'Services',
  SOCKETS: 'Directory of the socket',
  GRACE: 'Time limit for a stop',
  START: 'Time limit for a start',
};

/** Leaves out where a value is in the file, because the message stands at its field. */
const plain = (message: string): string =>
  message
    .replace(/^.* from macro \S+ on line \d+: /, '')
    .replace(/^[\w:.-]+="[^"]*" of <[\w:.-]+> (?=is )/, 'this ')
    .replace(/^[\w:.-]+="[^"]*" of <[\w:.-]+>: /, '');

export const labelOf = (name: string): string => labels[name] ?? name;

function Field({
  field,
  values,
  reviewed,
  onValue,
  isStrict,
}: Omit<FormProps, 'fields'> & { readonly field: FormField }) {
  const { name, kind, help, need, suggestions, errors, warnings } = field;
  const id = useId();
  const [isLeft, setLeft] = useState(false);
  const value = values[name] ?? field.value;
  const isReviewed = reviewed[name] === values[name];
  const shown = isReviewed && (isStrict || (isLeft && value !== '')) ? errors : [];
  const described = [help === '' ? '' : `${id}-help`, shown.length === 0 ? '' : `${id}-error`];
  const common = {
    id,
    name,
    value,
    'aria-describedby': described.join(' ').trim() || undefined,
    'aria-invalid': shown.length > 0,
    onBlur: () => {
      setLeft(true);
      // Blanks are copied along with an address. In a text, they may belong to a password.
      if (kind !== 'text' && value !== value.trim()) onValue(name, value.trim());
    },
  };
  const isChoice = kind === 'network' && suggestions.includes(value);
  return (
    <div class={`macro ${shown.length > 0 ? 'wrong' : ''}`}>
      <label for={id}>
        {labelOf(name)}
        {labels[name] !== undefined && <code>{name}</code>}
      </label>
      {isChoice ? (
        <select {...common} onChange={(event) => onValue(name, event.currentTarget.value)}>
          {suggestions.map((one) => (
            <option key={one}>{one}</option>
          ))}
        </select>
      ) : (
        <input
          {...common}
          class={`kind-${kind}`}
          autocomplete="off"
          spellcheck={false}
          inputMode={kind === 'port' || kind === 'number' ? 'numeric' : 'text'}
          list={suggestions.length > 0 ? `${id}-list` : undefined}
          onInput={(event) => onValue(name, event.currentTarget.value)}
        />
      )}
      {!isChoice && suggestions.length > 0 && (
        <datalist id={`${id}-list`}>
          {suggestions.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
      {shown.length > 0 && (
        <div class="mistake" id={`${id}-error`} role="alert">
          {shown.map(({ code, message, hint }) => (
            <p key={code + message}>
              {value.trim() === '' ? 'Enter a value.' : upper(plain(message))}{' '}
              {value.trim() !== '' && hint !== '' && marked(upper(hint))} <small>{code}</small>
            </p>
          ))}
        </div>
      )}
      {warnings.map(({ code, message }) => (
        <p class="doubt" key={code + message}>
          {upper(plain(message))}
        </p>
      ))}
      {(help !== '' || need !== '') && (
        <p class="muted" id={`${id}-help`}>
          {help} {need}
        </p>
      )}
    </div>
  );
}
