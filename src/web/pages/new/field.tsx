/** A text field or a choice, with its label and its help. */
import { useId } from 'preact/hooks';

export interface FieldText {
  readonly label: string;
  /** The option of `holdfast protect`, which hints refer to. */
  readonly option?: string;
  readonly help: string;
  readonly choices?: Readonly<Record<string, string>>;
}

export function Field({
  label,
  option,
  help,
  choices,
  value,
  onValue,
}: FieldText & { readonly value: string; readonly onValue: (value: string) => void }) {
  const id = useId();
  const common = { id, value, 'aria-describedby': `${id}-help` };
  return (
    <div class="macro">
      <label for={id}>
        {label} {option !== undefined && <code>{option}</code>}
      </label>
      {choices === undefined ? (
        <input
          {...common}
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => onValue(event.currentTarget.value)}
        />
      ) : (
        <select {...common} onChange={(event) => onValue(event.currentTarget.value)}>
          {Object.entries(choices).map(([key, text]) => (
            <option key={key} value={key}>
              {text}
            </option>
          ))}
        </select>
      )}
      <p id={`${id}-help`} class="muted">
        {help}
      </p>
    </div>
  );
}
