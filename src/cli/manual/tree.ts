/** Walks through the tree of commands. */
import { type Command, Help } from 'commander';

/** Returns the subcommands that people are told of, without `help`. */
export function childrenOf(command: Command): readonly Command[] {
  return new Help().visibleCommands(command).filter((child) => child.name() !== 'help');
}

/** Returns a command and all commands below it. */
export function everyCommand(command: Command): readonly Command[] {
  return [command, ...childrenOf(command).flatMap(everyCommand)];
}

/** Returns the words that call a command, such as `holdfast farm drain`. */
export function wordsOf(command: Command): string {
  return command.parent === null ? command.name() : `${wordsOf(command.parent)} ${command.name()}`;
}
