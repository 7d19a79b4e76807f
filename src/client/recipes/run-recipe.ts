import { checkWork, type OptionRules, type WorkArguments } from '../keys/checked-arguments.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Validates a recipe's arguments and runs it as work that a closing client waits for. */
export function runRecipe<Options extends object, Work, Result>(
  context: LimitedContext,
  recipe: (context: LimitedContext, name: string, options: Options, work: Work) => Promise<Result>,
  name: string,
  args: WorkArguments<Options, Work>,
  rules: OptionRules,
): Promise<Result> {
  return context.openWork.add(recipe(context, name, ...checkWork(name, args, rules)));
}
