/** Texts with names in braces, such as `the unit {unit}`. */

export type Placeholders<Text> = Text extends `${string}{${infer One}}${infer Rest}`
  ? One | Placeholders<Rest>
  : never;

export const placeholder = /\{(\w+)\}/g;

export function fill(text: string, values: Readonly<Record<string, string | number>>): string {
  return text.replace(placeholder, (_all, name: string) => String(values[name] ?? ''));
}
