/** Reads the commands of the manual's first pages, and compares their outputs with those that the pages show. */
import { read } from './source.ts';

/** The pages in the numbered list of the table of contents. */
export const firstPages = [...read('docs/README.md').matchAll(/^\d+\. \[.*?\]\((.*?)\)/gm)].map(
  ([, path]) => `docs/${path}`,
);

export const tutorial = 'docs/tutorial.md';

export interface Block {
  readonly language: string;
  readonly text: string;
}

export const blocksOf = (page: string): Block[] =>
  [...read(page).matchAll(/^ *(?:```|~~~)(.*)\n([^]*?)^ *(?:```|~~~)/gm)].map(
    ([, language = '', text = '']) => ({ language, text }),
  );

export interface Step {
  /** The machine that the prompt names. It is empty in the tutorial, which has only one shell. */
  readonly where: string;
  readonly command: string;
  /** The output that follows the command on the page. */
  readonly shown: string;
}

/** Returns the commands in the `console` blocks of a page. Throws if such a block does not begin with a prompt. */
export const stepsOf = (page: string): Step[] =>
  blocksOf(page)
    .filter(({ language }) => language === 'console')
    .flatMap(({ text }) => text.split(/^(?=\w*[#$] )/m))
    .map((step) => {
      const [, where = '', command, shown = ''] = /^(\w*)[#$] (.*)\n([^]*)/.exec(step) ?? [];
      if (command === undefined) throw new Error(`${page} has no prompt before ${step}`);
      return { where, command, shown };
    });

/** Removes what differs between runs: times, sizes, versions, and the widths of columns. */
const normalised = (text: string): string =>
  text
    .replaceAll(/\d\d:\d\d:\d\d( on [\d-]+)?|\b(\d+ min )?[\d.]+ (ms|s|min)\b/g, 'TIME')
    .replaceAll(/\b[\d.]+ [KMG]iB\b/g, 'SIZE')
    .replaceAll(/(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g, 'VERSION')
    .replaceAll(/\s+/g, ' ')
    .trim();

/** Tells whether the page shows this output. On the page, "…" stands for any text. */
export function shows(shown: string, output: string): boolean {
  const parts = normalised(shown)
    .split('…')
    .map((part) => part.trim().replaceAll(/[^\w ]/g, '\\$&'));
  return new RegExp(`^${parts.join('.*')}$`).test(normalised(output));
}
