/**
 * What programs print, as text that cannot do anything: colours are removed, control characters become visible, and
 * nothing changes the direction in which the rest of a line is read.
 */

/** Colours, titles and other sequences for terminals. */
const sequences =
  // oxlint-disable-next-line no-control-regex
  /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|[ -/]*[0-~])/g;
/** Control characters, apart from tabs and line breaks. */
// oxlint-disable-next-line no-control-regex
const controls = /[\u0000-\u0008\u000b-\u001f\u007f]/g;
/** Characters that turn the direction of what follows them, and controls that have no picture. */
const turns = /[\u0080-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

export function plain(text: string): string {
  return text
    .replace(sequences, '')
    .replace(/\r+\n/g, '\n')
    .replace(/\r/g, '\n')
    .replace(controls, (one) =>
      // The block of control pictures has the same order.
      String.fromCharCode(one === '\u007f' ? 0x2421 : 0x2400 + one.charCodeAt(0)),
    )
    .replace(turns, '\ufffd');
}
