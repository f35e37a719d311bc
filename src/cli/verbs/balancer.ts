// `cadastre balancer status | plan | pause | resume | spread`: what the balancer does and would do,
// and the operator's controls.
import type { Command } from "commander";
import { printableLine } from "../../common/base/text/printable.ts";
import type { GetBalancerAnswer } from "../../common/wire/api.ts";
import { PAUSE_MS_MAX } from "../../common/wire/limits.ts";
import { durationUpTo } from "../flags/arguments.ts";
import type { CliContext, CommandModule, JsonValue } from "../context.ts";
import { addSpreadVerb } from "./bounds/spread-span.ts";
import { findKeyspace } from "./directory/keyspaces.ts";
import { parseName } from "./directory/options.ts";
import { addExamples } from "../messages/help.ts";
import { durationToText } from "../render/duration.ts";
import { tableLines } from "../render/table.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";
import { spansOf } from "../../common/wire/spans.ts";

const REPORTS = {
  status: "Show how a keyspace is balanced, and what balancing cannot solve.",
  plan: "Show the balancer's next steps, with the loads before and after. Changes nothing.",
} as const;

export function balancerCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const balancer = program
        .command("balancer")
        .description("Inspect, pause and resume the balancing of ranges.");
      const pauseExample = { run: "npx cadastre balancer pause --for 30m", does: "hold still" };
      addExamples(balancer, [
        { run: "npx cadastre balancer status", does: "is the keyspace balanced?" },
        pauseExample,
      ]);
      for (const [verb, description] of Object.entries(REPORTS)) {
        const command = balancer
          .command(verb)
          .description(description)
          .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
          .action(({ keyspace }: { keyspace?: string }) =>
            report(world, context, keyspace, verb === "plan"),
          );
        addExamples(command, [
          { run: `npx cadastre balancer ${verb} --keyspace demo`, does: "for one keyspace" },
          { run: `npx cadastre balancer ${verb} -o json`, does: "as JSON" },
        ]);
      }
      const pause = balancer
        .command("pause")
        .description("Stop balancing all keyspaces for a while. Failover and drains go on.")
        .requiredOption("--for <duration>", "how long, at most 7 days", durationUpTo(PAUSE_MS_MAX))
        .action((options: { for: number }) => setPause(world, context, options.for));
      addExamples(pause, [
        pauseExample,
        { run: "npx cadastre balancer pause --for 12h", does: "replace the pause by a longer one" },
      ]);
      const resume = balancer
        .command("resume")
        .description("End a pause of the balancer.")
        .action(() => setPause(world, context, 0));
      addExamples(resume, [
        { run: "npx cadastre balancer resume", does: "balance again" },
        { run: "npx cadastre balancer resume -o json", does: "the same, for a script" },
      ]);
      addSpreadVerb(balancer, world, context);
    },
  };
}

async function setPause(world: VerbWorld, context: CliContext, durationMs: number): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    await client.keyspaces.pauseBalancer({ durationMs }, call);
    context.print({
      json: () => ({ pausedMs: durationMs }),
      text: () =>
        durationMs === 0
          ? "The balancer is running."
          : `The balancer is paused for ${durationToText(durationMs)}. Moves under way finish.`,
    });
  });
}

async function report(
  world: VerbWorld,
  context: CliContext,
  named: string | undefined,
  showsPlan: boolean,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const found = await findKeyspace(client, named, call);
    const keyspace = found.name;
    const answers = await Promise.all(
      spansOf(found).map(({ group }) => client.keyspaces.getBalancer({ keyspace, group }, call)),
    );
    // Each shard balances its own span.
    const only = answers.length === 1 ? answers[0] : undefined;
    const titleOf = ({ header }: GetBalancerAnswer): string =>
      only ? keyspace : `${keyspace} in shard ${header.group}`;
    context.print({
      json: () =>
        only
          ? { keyspace, ...reportJson(only) }
          : {
              keyspace,
              shards: answers.map((one) => ({ group: one.header.group, ...reportJson(one) })),
            },
      text: () =>
        answers
          .flatMap((one) => reportLines(titleOf(one), one, showsPlan))
          .map(printableLine)
          .join("\n"),
    });
  });
}

function reportJson(answer: GetBalancerAnswer): Record<string, JsonValue> {
  const { adviseOnly, balanceBy, message, pausedMs, state } = answer;
  return {
    balanceBy,
    adviseOnly,
    splitBytes: String(answer.splitBytes),
    pausedMs,
    state,
    message,
    nodes: answer.nodes.map((node) => ({ ...node })),
    steps: answer.steps.map((step) => ({ ...step })),
    findings: answer.findings.map((finding) => ({ ...finding })),
  };
}

function reportLines(keyspace: string, answer: GetBalancerAnswer, showsPlan: boolean): string[] {
  const { adviseOnly, balanceBy, findings, message, nodes, pausedMs, state, steps } = answer;
  const rest = durationToText(Math.ceil(pausedMs / 1_000) * 1_000);
  const titles = ["NODE", "OF ITS SHARE", ...(showsPlan ? ["AFTER"] : [])];
  const rows = nodes.map(({ afterPercent, beforePercent, nodeId }) =>
    [nodeId, `${beforePercent}%`, `${afterPercent}%`].slice(0, titles.length),
  );
  const columns = titles.map((title, at) => ({ title, align: at ? "right" : "left" }) as const);
  const planned = steps.map((step) => `${step.kind} ${step.rangeId} ${step.message}`);
  return [
    `Keyspace ${keyspace}, by ${balanceBy}: ${state} (${message}).`,
    ...(pausedMs > 0 ? [`Paused for at most ${rest} more: no step is carried out.`] : []),
    ...(adviseOnly ? ["Advise-only: no step is carried out."] : []),
    ...(rows.length > 0 ? tableLines(columns, rows, { color: false }) : []),
    ...(showsPlan ? (planned.length > 0 ? planned : ["No steps."]) : []),
    ...findings.map((finding) => `Range ${finding.rangeId}: ${finding.message}.`),
  ];
}
